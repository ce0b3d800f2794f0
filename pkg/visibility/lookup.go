package visibility

import (
	"context"
	"maps"
	"slices"
	"time"

	"likectl/pkg/journal"
	"likectl/pkg/likes"
)

// lookup decides one request from cached facts.
type lookup struct {
	*factCache
	view   journal.View
	maxAge time.Duration
	// wanted are the subjects that were missing. fetched were read for this request, and count even
	// if the cache has dropped them since.
	wanted  map[subject]struct{}
	fetched map[subject]fact

	// The last viewer's blocks: a page has only one viewer.
	viewer likes.UserID
	blocks ties
}

// ruling is a decision from facts.
type ruling struct {
	Decision
	// public is true if the item is open to everybody, and the viewer is not blocked.
	public bool
	// age is that of the oldest fact.
	age time.Duration
}

func (l *lookup) want(s subject) (fact, bool) {
	f, ok := l.fetched[s]
	if !ok {
		if l.wanted == nil {
			l.wanted = map[subject]struct{}{}
		}
		l.wanted[s] = struct{}{}
	}
	return f, ok
}

func (l *lookup) item(item likes.Item) (itemFacts, bool) {
	if f, ok := l.items.Get(keyOf(item)); ok && f.youngerThan(l.maxAge, &l.view, journal.OfItem(item)) {
		return f, true
	}
	f, ok := l.want(subject{item: item})
	return f.item, ok
}

func (l *lookup) tiesOf(s subject) (ties, bool) {
	if t, ok := l.ties.Get(s.tiesKey()); ok && t.youngerThan(l.maxAge, &l.view, journal.OfUser(s.user)) {
		return t, !t.tooMany
	}
	f, ok := l.want(s)
	return f.ties, ok && !f.ties.tooMany
}

// decide returns false if facts are missing, or the viewer has too many ties. The read lock is held.
func (l *lookup) decide(viewer likes.UserID, item likes.Item) (ruling, bool) {
	f, ok := l.item(item)
	if viewer > 0 && viewer != l.viewer {
		blocks, found := l.tiesOf(subject{user: viewer})
		if !found {
			return ruling{}, false
		}
		l.viewer, l.blocks = viewer, blocks
	}
	if !ok {
		return ruling{}, false
	}
	owner, age := itemKey{0, int64(f.Owner)}, f.age(&l.view)
	if viewer > 0 {
		f.Blocked, age = l.blocks.has(owner) || l.blocks.has(keyOf(item)), max(age, l.blocks.age(&l.view))
	}
	if !f.Blocked && Decide(f.Facts, Anonymous, l.cfg.Registered) == open {
		return ruling{open, true, age}, true
	}
	// Read follows for every denial, or timing would distinguish a followers-only item from a deleted one.
	if viewer > 0 && !Decide(f.Facts, viewer, l.cfg.Registered).Visible {
		follows, found := l.tiesOf(subject{user: viewer, follows: true})
		if !found {
			return ruling{}, false
		}
		f.Follows, age = follows.has(owner), max(age, follows.age(&l.view))
	}
	return ruling{Decide(f.Facts, viewer, l.cfg.Registered), false, age}, true
}

// fetch reads the wanted subjects.
func (l *lookup) fetch(ctx context.Context) error {
	if l.fetched == nil {
		l.fetched = make(map[subject]fact, len(l.wanted))
	}
	for part := range slices.Chunk(slices.Collect(maps.Keys(l.wanted)), 2*likes.MaxRead) {
		facts := make([]fact, len(part))
		if err := l.reads.Read(ctx, part, facts); err != nil {
			return err
		}
		for i, s := range part {
			l.fetched[s] = facts[i]
		}
	}
	clear(l.wanted)
	return nil
}
