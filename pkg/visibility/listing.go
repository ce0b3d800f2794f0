package visibility

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/journal"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// Restricted lists the items and users that any restriction affects.
type Restricted struct {
	// Items holds every item that is not public, is not live, hides its counts, is locked, or has blocked users.
	Items []likes.Item
	// Users holds the users who block or are blocked. Owned holds the items that those users own. A block between users
	// matters only if the viewer is in Users and the item is in Owned.
	Users []likes.UserID
	Owned []likes.Item
}

// Lister is a [Source] that can list all restrictions. With that list, a [Guard] can allow access to unrestricted
// items while the database is down.
type Lister interface {
	// Restricted returns a consistent list, or nil if that would have more than limit entries.
	Restricted(ctx context.Context, limit int) (*Restricted, error)
}

const (
	// maxListed is the maximum number of entries in a [Restricted] list. That many entries take 16 MB.
	maxListed = 1_000_000
	// listPause is the pause after reloading the restrictions, as a multiple of the time that reloading took.
	listPause = 100
)

// listing holds the latest list of restrictions. During an outage, the guard uses the list for items and
// users that are not cached.
type listing struct {
	from Lister
	wake chan struct{}
	last atomic.Pointer[stampedList]
}

type stampedList struct {
	*Restricted // holds sorted slices; nil if there were more than maxListed entries
	journal.Stamp
}

func compareItems(a, b likes.Item) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.ID, b.ID))
}

// changed requests an early reload of the list of restrictions.
func (l *listing) changed() {
	if l == nil {
		return
	}
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// usable returns the latest list of restrictions, or nil if there is none or it is too old.
func (l *listing) usable(v *journal.View, maxAge time.Duration) *stampedList {
	if l == nil {
		return nil
	}
	if list := l.last.Load(); list != nil && list.Restricted != nil && v.Unchanged(list.Stamp, journal.All) && v.Age(list.Stamp) < maxAge {
		return list
	}
	return nil
}

// open reports whether the list of restrictions proves that k.viewer may see k.item and its counts.
func (l *listing) open(v *journal.View, k key, maxAge time.Duration) bool {
	list := l.usable(v, maxAge)
	if list == nil || !k.unchanged(v, list.Stamp) {
		return false
	}
	_, restricted := slices.BinarySearchFunc(list.Items, k.item, compareItems)
	_, owned := slices.BinarySearchFunc(list.Owned, k.item, compareItems)
	_, blocks := slices.BinarySearch(list.Users, k.viewer)
	return !restricted && (!owned || !blocks)
}

func (l *listing) refresh(ctx context.Context, began journal.Stamp) {
	list, err := l.from.Restricted(ctx, maxListed)
	if err != nil {
		return
	}
	if list != nil {
		slices.SortFunc(list.Items, compareItems)
		slices.SortFunc(list.Owned, compareItems)
		slices.Sort(list.Users)
	}
	l.last.Store(&stampedList{list, began})
}

// keepListed refreshes the list of restrictions while anything is restricted. It refreshes after each change made by
// this process, and otherwise at intervals of Config.Cache. A slow refresh delays the next one, to limit the load.
func (g *Guard) keepListed(ctx context.Context) {
	for {
		if began := g.journal.View().Stamp; g.until.Load() <= 0 && !g.backingOff() {
			g.listing.refresh(ctx, began)
			if g.pauseListing(ctx, began) != nil {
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

// pauseListing waits after a refresh. It ends early if the whole list becomes invalid, as it does when items move to
// another database. An outage would otherwise find no list for minutes.
func (g *Guard) pauseListing(ctx context.Context, began journal.Stamp) error {
	const checks = 20
	pause := min(listPause*(g.journal.View().At-began.At), g.stale/2)
	for range checks {
		if err := retry.Sleep(ctx, pause/checks); err != nil {
			return err
		}
		if v := g.journal.View(); !v.Unchanged(began, journal.All) {
			break
		}
	}
	return nil
}

// Listed reports whether the guard has a usable list of restrictions. If so, it can serve unrestricted items during an outage.
func (g *Guard) Listed() bool {
	v := g.journal.View()
	return g.listing.usable(&v, g.keep+g.stale) != nil
}

// LastKnown is the fallback for when Look fails. It returns each item's last known decision. Items without such a
// decision are denied, and the second result holds their indexes.
func (g *Guard) LastKnown(viewer likes.UserID, items []likes.Item) (known Decisions, unknown []int) {
	known = make(Decisions, len(items))
	q := request{viewer: viewer, items: items, out: known}
	for i := range items {
		if g.stale == 0 || !g.lastKnown(&q, []int{i}) {
			unknown = append(unknown, i)
		}
	}
	return known, unknown
}
