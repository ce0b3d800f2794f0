package visibility

import (
	"context"
	"maps"
	"slices"
	"time"

	"likectl/pkg/internal/records"
	"likectl/pkg/journal"
	"likectl/pkg/likes"
)

// lookup decides one request from cached facts.
type lookup struct {
	*factCache
	page   *records.Page // the records that the request has already looked up, or nil
	view   journal.View
	maxAge time.Duration
	// outage permits rows that have reached journal.MaxAge, since they cannot be read again.
	outage bool
	// wanted holds the cache misses that still have to be read. fetched holds the data already read for this request,
	// which stays usable even if the cache evicts it.
	wanted  map[subject]struct{}
	fetched map[subject]fact

	// The most recent viewer and that viewer's blocks. Keeping them saves lookups, since most requests have only one viewer.
	viewer likes.UserID
	blocks ties
}

// ruling is a decision that was computed from cached rows.
type ruling struct {
	Decision
	// public is true if everybody may see the item and its counts, and the viewer is not blocked.
	public bool
	// age is the age of the oldest cached row that the decision used.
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

func (l *lookup) usable(o origin, b journal.Bucket) bool {
	return l.view.Unchanged(o.Stamp, b) && l.young(o)
}

func (l *lookup) young(o origin) bool {
	return o.age(&l.view) < l.maxAge && (l.outage || !l.view.Expired(o.Stamp))
}

func (l *lookup) cachedItem(item likes.Item) (itemFacts, bool) {
	var packed records.Facts
	if e := l.page.Of(l.items, item); e != nil && l.fetched == nil {
		packed = e.Facts
	} else {
		p := l.items.Lock(item, 0)
		if s := p.Use(); s != nil {
			packed = s.Value.Facts
		}
		p.Unlock()
	}
	f := unpack(&packed)
	if f.Known { // a new item can only end an absence
		return f, l.view.RowUnchanged(f.Stamp, item) && l.young(f.origin)
	}
	return f, packed.Cached && l.usable(f.origin, journal.OfItem(item))
}

func (l *lookup) cachedTies(s subject) (ties, bool) {
	t, ok := l.ties.Get(s.tiesKey())
	return t, ok && l.usable(t.origin, journal.OfUser(s.user))
}

func (l *lookup) item(item likes.Item) (itemFacts, bool) {
	if f, ok := l.cachedItem(item); ok {
		return f, true
	}
	f, ok := l.want(subject{item: item})
	return f.item, ok
}

func (l *lookup) tiesOf(s subject) (ties, bool) {
	if t, ok := l.cachedTies(s); ok {
		return t, !t.tooMany
	}
	f, ok := l.want(s)
	return f.ties, ok && !f.ties.tooMany
}

// decide computes a decision from the cache. It returns false if data is missing, or if the viewer has too many blocks
// or follows to cache. The caller must hold the read lock.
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
		of := subject{user: viewer}
		f.Blocked, age = l.has(&l.blocks, of, owner) || l.has(&l.blocks, of, keyOf(item)), max(age, l.blocks.age(&l.view))
	}
	if d := Decide(f.Facts, Anonymous, l.cfg.Registered); !f.Blocked && d.CountsShown {
		return ruling{d, true, age}, true
	}
	// Load the viewer's follows before every denial, even if they cannot matter. Otherwise the response time would
	// reveal whether an item is followers-only or deleted.
	if viewer > 0 && !Decide(f.Facts, viewer, l.cfg.Registered).Visible {
		of := subject{user: viewer, follows: true}
		follows, found := l.tiesOf(of)
		if !found {
			return ruling{}, false
		}
		f.Follows, age = l.has(&follows, of, owner), max(age, follows.age(&l.view))
	}
	return ruling{Decide(f.Facts, viewer, l.cfg.Registered), false, age}, true
}

// fetch reads the data that was missing from the cache.
func (l *lookup) fetch(ctx context.Context) error {
	if l.fetched == nil {
		l.fetched = make(map[subject]fact, len(l.wanted))
	}
	for part := range slices.Chunk(slices.Collect(maps.Keys(l.wanted)), 2*likes.MaxRead) {
		facts := make([]fact, len(part))
		if err := l.readInBatches(ctx, part, facts); err != nil {
			return err
		}
		for i, s := range part {
			l.fetched[s] = facts[i]
		}
	}
	clear(l.wanted)
	return nil
}
