package page

import (
	"context"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/preload"
)

// ID is the id of the viewer or of an item.
type ID struct {
	// Err is set if the id is invalid, or if its key is unknown.
	Err error

	name  ids.Name // zero for an integer id
	given int64    // the integer id, or the handle
	key   int64    // the number under which its rows are read
	state idState
}

type idState uint8

const (
	// stored: the key is the id's own.
	stored idState = iota
	// absent: the text id has no key, and its rows are read under a number that has none.
	absent
	// lastAbsent: it had no key before an outage. A like of it may be waiting in a spool.
	lastAbsent
	// unread: nothing is known yet, and the key is the handle.
	unread
	// likely: the key awaits its confirmation.
	likely
)

// Key returns the stored key, or else the handle.
func (id *ID) Key() int64 {
	if id.state == stored {
		return id.key
	}
	return id.given
}

func (l *Loader) newID(texts *ids.Known, kind ids.Kind, given int64) ID {
	id := ID{given: given, key: given}
	if given < ids.FirstHandle || !l.cfg.IDs.Of(kind) {
		return id
	}
	text := texts[kind][given]
	id.name = ids.Name{Kind: kind, Text: l.cfg.IDs.Normalize(text)}
	id.state = unread
	if len(text) > ids.MaxLength {
		id.Err = ids.Check(text)
	}
	return id
}

// open reports whether the id's key has yet to be found.
func (id *ID) open() bool { return id.Err == nil && (id.state == unread || id.state == likely) }

// settle records the key that the primary has, or 0.
func (id *ID) settle(key int64) {
	if key == 0 {
		id.state, id.key = absent, id.given
	} else {
		id.state, id.key = stored, key
	}
}

// recall looks a text id up in the cache.
func (id *ID) recall(names *ids.Dictionary, mode ids.Mode) ids.Recalled {
	last := names.Recall(id.name, mode)
	switch {
	case last.Current && last.Found:
		id.settle(last.Key)
	case last.Current:
		id.settle(0)
	case last.Key != 0:
		id.state, id.key = likely, last.Key
	}
	return last
}

// allIDs yields the ids of the viewer and the items.
func (p *Page) allIDs(yield func(*ID) bool) {
	if !yield(&p.Viewer) {
		return
	}
	for i := range p.Items {
		if !yield(&p.Items[i].ID) {
			return
		}
	}
}

// resolve gives each text id its key, or an error.
func (l *Loader) resolve(ctx context.Context, p *Page, outage preload.Outage) {
	if !l.cfg.IDs.Any() {
		return
	}
	var rest []*ID
	for id := range p.allIDs {
		if id.state == likely {
			l.confirm(p, id, outage)
		}
		if id.open() {
			rest = append(rest, id)
		}
	}
	l.search(ctx, rest, p.request.Mode)
	for id := range p.allIDs {
		texts := p.request.Texts[id.name.Kind]
		taken := id.state == likely && texts[id.key] != "" // by the id that really has this key
		if id.key != id.given && !taken {
			texts[id.key] = texts[id.given]
		}
	}
	for i := range p.Items {
		p.keys[i].ID = likes.ItemID(p.Items[i].ID.key)
	}
}

// confirm settles a likely key after the load.
func (l *Loader) confirm(p *Page, id *ID, outage preload.Outage) {
	last := id.recall(l.names, p.request.Mode)
	replica, down := outage.Names[id.name]
	if !id.open() || !down {
		return
	}
	p.Stale = true
	unused := replica.Answered && replica.Entry.Key == 0
	switch {
	case last.Found:
		id.settle(last.Key)
	case replica.Answered && l.names.Owns(id.name, replica.Entry):
		id.settle(replica.Entry.Key)
	case unused:
		id.state = absent // the likely key stays, since the spool has the id's likes under it
	case last.Absent && id.name.Kind == ids.Items && p.request.Mode == ids.Cached:
		id.state, id.key = lastAbsent, id.given
	default:
		id.Err = replica.Err
	}
}

// search looks up the ids that no load has settled: those whose likely key belongs to another id, those that may have
// just been created, and all if there was no load.
func (l *Loader) search(ctx context.Context, open []*ID, mode ids.Mode) {
	if len(open) == 0 {
		return
	}
	names := make([]ids.Name, len(open))
	for i, id := range open {
		names[i] = id.name
	}
	keys, err := l.cfg.IDs.Keys(ctx, names, mode)
	for i, id := range open {
		if keys[i] == 0 && err != nil {
			id.Err = err
		} else {
			id.settle(keys[i])
		}
	}
}
