package ids

import (
	"context"
)

// WithKnown returns a context in which [Format] finds these ids.
//
// Deprecated: use [Text.WithKnown].
func WithKnown(ctx context.Context, known *Known) context.Context {
	return Text{}.WithKnown(ctx, known)
}

// Peek calls found with each name's cached key, or with its likely key if the name is cold: not cached, or expired. It
// skips names that were found to have no key. The callback must not use the dictionary.
//
// Deprecated: use [Dictionary.Recall].
func (d *Dictionary) Peek(names []Name, found func(i int, key int64, cold bool)) {
	secret := d.cfg.Secret()
	view := d.cfg.Journal.View()
	if secret == [16]byte{} {
		return
	}
	sums := appendDigests(make([]digest, 0, 64), secret, names)
	d.mu.RLock()
	defer d.mu.RUnlock()
	for i, sum := range sums {
		switch e := d.get(names[i].Kind, sum); {
		case e.key > 0:
			found(i, e.key, !d.current(e, &view, Cached))
		case e.key == 0:
			found(i, d.candidate(names[i], sum, 0).Key, true)
		}
	}
}
