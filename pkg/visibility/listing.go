package visibility

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// Restricted is everything that is not open to everybody.
type Restricted struct {
	// Items are not public, not live, hide their counts, or have users blocked from them.
	Items []likes.Item
	// Users block somebody or are blocked, and Owned are their items. A block can only keep
	// one of these users from one of these items.
	Users []likes.UserID
	Owned []likes.Item
}

// Lister is a [Source] that can list what is restricted, so that all other items can be served
// while it is down.
type Lister interface {
	// Restricted returns a consistent list, or nil if that would have more than limit entries.
	Restricted(ctx context.Context, limit int) (*Restricted, error)
}

const (
	// maxListed is 16 MB.
	maxListed = 1_000_000
	// maxChanges bounds what is remembered of this process's changes between two lists.
	maxChanges = 100_000
	// listPause: listing takes at most one part in so many of a connection's time.
	listPause = 100
)

// listing is the last list, and what this process has changed since. Instants are the guard's.
type listing struct {
	from Lister
	wake chan struct{}

	mu      sync.Mutex
	list    *Restricted // sorted; nil: there is none
	began   int64       // when it was asked for
	changes map[key]int64
	lost    int64 // changes before this instant were forgotten
}

func compareItems(a, b likes.Item) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.ID, b.ID))
}

// changed notes a change of an item or of a user's relations: k has one of the two.
func (l *listing) changed(k key, now int64) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.changes) >= maxChanges {
		clear(l.changes)
		l.lost = now
	}
	l.changes[k] = now
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// usable says whether there is a list that was asked for after an instant. mu is held.
func (l *listing) usable(since int64) bool { return l.list != nil && l.began > max(since, l.lost) }

// open says whether such a list shows that the viewer gets all of the item.
func (l *listing) open(viewer likes.UserID, item likes.Item, since int64) bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	_, itemChanged := l.changes[key{item: item}]
	_, viewerChanged := l.changes[key{viewer: viewer}]
	if !l.usable(since) || itemChanged || viewerChanged {
		return false
	}
	_, restricted := slices.BinarySearchFunc(l.list.Items, item, compareItems)
	_, owned := slices.BinarySearchFunc(l.list.Owned, item, compareItems)
	_, blocks := slices.BinarySearch(l.list.Users, viewer)
	return !restricted && (!owned || !blocks)
}

func (l *listing) refresh(ctx context.Context, began int64) {
	list, err := l.from.Restricted(ctx, maxListed)
	if err != nil {
		return
	}
	if list != nil {
		slices.SortFunc(list.Items, compareItems)
		slices.SortFunc(list.Owned, compareItems)
		slices.Sort(list.Users)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list, l.began = list, began
	maps.DeleteFunc(l.changes, func(_ key, at int64) bool { return at < began })
}

// keepListed refreshes the list while anything is restricted: after each change made here, and
// otherwise once in Config.Cache, as long as that is cheap.
func (g *Guard) keepListed(ctx context.Context) {
	for {
		if began := g.now(); g.until.Load() <= 0 && !g.resting() {
			g.listing.refresh(ctx, began)
			if retry.Sleep(ctx, min(listPause*time.Duration(g.now()-began), g.stale/2)) != nil {
				return
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-g.listing.wake:
		case <-time.After(g.keep):
		}
	}
}

// oldest is the instant before which nothing that was known counts any more.
func (g *Guard) oldest() int64 { return g.now() - int64(g.keep+g.stale) }

// Listed says whether items that are not restricted would be served if the source were down now.
func (g *Guard) Listed() bool {
	if g.listing == nil {
		return false
	}
	g.listing.mu.Lock()
	defer g.listing.mu.Unlock()
	return g.listing.usable(g.oldest())
}

// LastKnown is for when Look has failed. It returns what was last known of each item, and the
// positions of those of which nothing is; their decisions show nothing.
func (g *Guard) LastKnown(viewer likes.UserID, items []likes.Item) (known Decisions, unknown []int) {
	known = make(Decisions, len(items))
	viewers := slices.Repeat([]likes.UserID{viewer}, len(items))
	for i := range items {
		if g.listing == nil || !g.lastKnown(viewers, items, []int{i}, known) {
			unknown = append(unknown, i)
		}
	}
	return known, unknown
}
