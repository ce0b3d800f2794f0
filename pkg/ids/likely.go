package ids

import (
	"context"

	"likectl/pkg/base/admission"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
)

// LikelyKey returns the first key that a lookup of the name would try, without reading the store. That is the name's
// real key unless there is a collision, which happens about once among a billion names. LikelyKey returns 0 while
// Config.Secret returns zero.
func (d *Dictionary) LikelyKey(name Name) int64 {
	secret := d.cfg.Secret()
	if secret == [16]byte{} {
		return 0
	}
	return d.candidate(name, digestOf(secret, name.Kind, []byte(name.Text)), 0).Key
}

// CreateWith lets add store a name's likely entry, in a statement that also does other work. The callback reports whether
// the key now belongs to the name. It is not called if the name's key is cached.
func (d *Dictionary) CreateWith(ctx context.Context, name Name, add func(Entry) (named bool, err error)) error {
	secret, view := d.cfg.Secret(), d.cfg.Journal.View()
	sum := digestOf(secret, name.Kind, []byte(name.Text))
	d.mu.RLock()
	known := d.get(name.Kind, sum)
	d.mu.RUnlock()
	if secret == [16]byte{} || d.current(known, &view, Create) {
		return nil
	}
	if err := admission.Check(ctx); err != nil {
		return err
	}
	e := d.candidate(name, sum, 0)
	named, err := add(e)
	if named {
		d.added.keep([]Entry{e}, view.Stamp)
		d.settle(sum, e, e, view.Pack())
	}
	return err
}

// Recalled is what a dictionary knows about a name without reading the store.
type Recalled struct {
	// Key is the name's last known key, or else its [Dictionary.LikelyKey].
	Key int64
	// Found means that the name had this key when it was last read. Absent means that it had none, and that the journal
	// has reported none since.
	Found, Absent bool
	// Current means that the name need not be read again.
	Current bool
}

// Recall looks a name up in the cache.
func (d *Dictionary) Recall(name Name, mode Mode) Recalled {
	secret := d.cfg.Secret()
	if secret == [16]byte{} {
		return Recalled{}
	}
	view := d.cfg.Journal.View()
	sum := digestOf(secret, name.Kind, []byte(name.Text))
	d.mu.RLock()
	e := d.get(name.Kind, sum)
	d.mu.RUnlock()
	r := Recalled{Key: e.key, Found: e.key > 0, Current: d.current(e, &view, mode)}
	if !r.Found {
		r.Key = d.candidate(name, sum, 0).Key
		r.Absent = e.key < 0 && view.Unchanged(e.read.Stamp(), journal.OfName(-e.key))
	}
	return r
}

// Owns reports whether a stored entry belongs to the name.
func (d *Dictionary) Owns(name Name, stored Entry) bool {
	sum := digestOf(d.cfg.Secret(), name.Kind, []byte(name.Text))
	return sameName(d.candidate(name, sum, 0), stored)
}

// PossibleKeys returns the keys among which a name's key is, if it has one. Among a billion names, a fifth attempt is
// less likely than two equal digests. It returns nil while Config.Secret returns zero.
func (d *Dictionary) PossibleKeys(name Name) (keys []int64) {
	const attempts = 4
	secret := d.cfg.Secret()
	if secret == [16]byte{} {
		return nil
	}
	sum := digestOf(secret, name.Kind, []byte(name.Text))
	for attempt := range uint64(attempts) {
		keys = append(keys, d.candidate(name, sum, attempt).Key)
	}
	return keys
}

// Locate copies the records of a page's entries, whose items have the given text ids. It sets each item's id to its likely
// key, and calls unconfirmed unless the record shows that the key is the right one.
func (d *Dictionary) Locate(page *records.Page, texts []string, counted bool, unconfirmed func(i int)) {
	secret, view, text := d.cfg.Secret(), d.cfg.Journal.View(), make([]byte, 0, 128)
	for i := range page.Entries {
		text = append(text[:0], texts[i]...)
		e, first := &page.Entries[i], d.candidate(Name{Kind: Items}, digestOf(secret, Items, text), 0)
		e.Item.ID = likes.ItemID(first.Key)
		if page.Copy(e, counted); e.Name.Digest != first.Digest || !d.current(cached{first.Key, e.Name.Read}, &view, Cached) {
			unconfirmed(i)
		}
	}
}

// ExpectRenewal is like Expect, for item keys that have records. Their texts are not needed.
func (d *Dictionary) ExpectRenewal() (keep func([]Entry)) {
	stamp := d.cfg.Journal.View().Pack()
	return func(entries []Entry) {
		for _, e := range entries {
			d.cfg.Records.Names(e.Key, func(n *records.Name) { *n = records.Name{Digest: e.Digest, Read: stamp} })
		}
	}
}

// Expect returns the likely keys of names. The caller then reads these keys from Config.Copy, and passes the entries to
// keep. A name whose likely key belongs to another name stays uncached.
func (d *Dictionary) Expect(names []Name) (keys []int64, keep func([]Entry)) {
	stamp, sums := d.cfg.Journal.View().Pack(), appendDigests(nil, d.cfg.Secret(), names)
	wanted := make([]Entry, len(names))
	for i, sum := range sums {
		wanted[i] = d.candidate(names[i], sum, 0)
	}
	keys = KeysOf(wanted)
	return keys, func(entries []Entry) {
		found := make([]Entry, len(keys))
		match(keys, entries, found)
		for i, sum := range sums {
			d.settle(sum, wanted[i], found[i], stamp)
		}
	}
}
