package visibility

import (
	"context"
	"maps"
	"slices"
	"time"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
)

// lookup decides one request from cached facts.
type lookup struct {
	*factCache
	page   *records.Page // the records that the request has already looked up, or nil
	view   journal.View
	maxAge time.Duration
	// outage permits rows that have reached their maximum age, since they cannot be read again.
	outage bool
	// wanted holds the cache misses that still have to be read. fetched holds the data already read for this request,
	// which stays usable even if the cache evicts it.
	wanted   map[subject]struct{}
	fetched  map[subject]fact
	fallback Fallback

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
	failed := l.fallback.facts[s].err != nil
	if !ok && !failed {
		if l.wanted == nil {
			l.wanted = map[subject]struct{}{}
		}
		l.wanted[s] = struct{}{}
	}
	return f, ok && f.err == nil
}

// age returns the time since a row was last known to be current. The zero item stands for blocks and follows.
func (l *lookup) age(o origin, item likes.Item) time.Duration {
	switch {
	case o.standby:
		return l.view.At - o.At
	case l.cfg.Home == nil:
		return l.view.Age(o.Stamp)
	case item == likes.Item{}:
		return l.view.AgeIn(0, o.Stamp)
	default:
		return l.view.AgeIn(l.cfg.Home(item), o.Stamp)
	}
}

func (l *lookup) usableTies(t ties, user likes.UserID) bool {
	if !l.view.Unchanged(t.Stamp, journal.OfUser(user)) {
		return false
	}
	expired := !l.outage && l.view.Expired(t.Stamp)
	return !expired && l.age(t.origin, likes.Item{}) < l.maxAge
}

// unchangedItem returns an item's cached row, of any age, unless a change has been reported.
func (l *lookup) unchangedItem(item likes.Item) (itemFacts, bool) {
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
		return f, l.view.RowUnchanged(f.Stamp, item)
	}
	return f, packed.Cached && l.view.Unchanged(f.Stamp, journal.OfItem(item))
}

func (l *lookup) cachedItem(item likes.Item) (itemFacts, bool) {
	f, ok := l.unchangedItem(item)
	expired := !l.outage && l.view.At >= l.items.Expiry(f.At)
	return f, ok && !expired && l.age(f.origin, item) < l.maxAge
}

func (l *lookup) cachedTies(s subject) (ties, bool) {
	t, ok := l.ties.Get(s.tiesKey())
	return t, ok && l.usableTies(t, s.user)
}

func (l *lookup) public(f Facts) bool { return Decide(f, Anonymous, l.cfg.Registered).CountsShown }

func (l *lookup) item(item likes.Item) (itemFacts, bool) {
	if f, ok := l.fallback.replicated(subject{item: item}); ok {
		return f.item, true
	}
	if f, ok := l.cachedItem(item); ok {
		return f, true
	}
	f, ok := l.want(subject{item: item})
	return f.item, ok
}

func (l *lookup) tiesOf(s subject) (ties, bool) {
	if f, ok := l.fallback.replicated(s); ok {
		return f.ties, !f.ties.tooMany
	}
	if t, ok := l.cachedTies(s); ok {
		return t, !t.tooMany
	}
	f, ok := l.want(s)
	return f.ties, ok && !f.ties.tooMany
}

// decide computes a decision from the cache. It returns false if data is missing, or if the viewer has too many blocks
// or follows to cache. The caller must hold the read lock.
func (l *lookup) decide(viewer likes.UserID, item likes.Item) (ruling, bool) {
	f, cached := l.item(item)
	if viewer > 0 && viewer != l.viewer {
		blocks, found := l.tiesOf(subject{user: viewer})
		if !found {
			return ruling{}, false
		}
		l.viewer, l.blocks = viewer, blocks
	}
	if !cached {
		return ruling{}, false
	}

	owner := itemKey{0, int64(f.Owner)}
	var r ruling
	l.uses(&r, f.origin, item)
	if viewer > 0 {
		of := subject{user: viewer}
		f.Blocked = l.has(&l.blocks, of, owner) || l.has(&l.blocks, of, keyOf(item))
		l.uses(&r, l.blocks.origin, likes.Item{})
	}
	r.public = !f.Blocked && l.public(f.Facts)
	d := Decide(f.Facts, viewer, l.cfg.Registered)

	// Load the viewer's follows before every denial, even if they cannot matter. Otherwise the response time would
	// reveal whether an item is followers-only or deleted.
	if viewer > 0 && !d.Visible {
		of := subject{user: viewer, follows: true}
		follows, found := l.tiesOf(of)
		if !found {
			return ruling{}, false
		}
		f.Follows = l.has(&follows, of, owner)
		l.uses(&r, follows.origin, likes.Item{})
		d = Decide(f.Facts, viewer, l.cfg.Registered)
	}

	d.Stale = r.Stale
	r.Decision = d
	return r, true
}

// uses records that a ruling depends on a row.
func (l *lookup) uses(r *ruling, o origin, item likes.Item) {
	r.age = max(r.age, l.age(o, item))
	r.Stale = r.Stale || o.standby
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
