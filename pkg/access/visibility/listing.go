package visibility

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// Restricted lists the items and users that any restriction affects.
type Restricted struct {
	// Items holds every item that is not public, is not live, hides its counts, is locked, or has blocked users.
	Items []likes.Item
	// Users holds the users who block or are blocked. Owned holds the items that those users own. A block between users
	// matters only if the viewer is in Users and the item is in Owned.
	Users []likes.UserID
	Owned []likes.Item
	// Locked holds the locked ones of Items that are public and live, and show their counts.
	Locked []likes.Item
	// Barred holds the users who are blocked from single items. If it is nil, any user may be.
	Barred []likes.UserID
}

// Lister is a [Source] that can list all restrictions. With that list, a [Guard] can allow access to unrestricted
// items while the database is down.
type Lister interface {
	// Restricted returns a consistent list, or nil if that would have more than limit entries.
	Restricted(ctx context.Context, limit int) (*Restricted, error)
}

const (
	// MaxListed is the maximum number of entries in a [Restricted] list. That many entries take 16 MB.
	MaxListed = 1_000_000
	// overflowPause is the pause after finding more entries than that.
	overflowPause = 15 * time.Minute
	// listPause is the pause after reloading the restrictions, as a multiple of the time that reloading took.
	listPause = 100
	// failedListPause replaces it after a failure, which may have left no usable list.
	failedListPause = 5
	// listTick is the shortest interval at which an idle listing wakes, however small Config.Cache is.
	listTick = 250 * time.Millisecond
)

var errTooMany = errors.New("more than a million items are private, deleted or otherwise restricted, or affected by blocks")

// listing holds the latest list of restrictions. During an outage, the guard uses the list for items and
// users that are not cached.
type listing struct {
	from func(ctx context.Context, limit int) (*Restricted, error)
	wake chan struct{}
	last atomic.Pointer[stampedList]
	// registered means that an item which the list does not name may not exist.
	registered bool
}

type stampedList struct {
	*Restricted // holds sorted slices; nil if there were more than MaxListed entries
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

// unblocked reports whether the list proves that no block keeps any of the users from an item. ownerBlocks says whether
// the item's owner blocks, or is blocked by, anybody.
func (list *stampedList) unblocked(v *journal.View, users []likes.UserID, item likes.Item, ownerBlocks bool) bool {
	for _, user := range users {
		if !v.Unchanged(list.Stamp, journal.OfUser(user)) {
			return false
		}
		if ownerBlocks && hasUser(list.Users, user) {
			return false
		}
		barred := list.Barred == nil || hasUser(list.Barred, user)
		if barred && hasItem(list.Items, item) {
			return false
		}
	}
	return true
}

func hasUser(sorted []likes.UserID, user likes.UserID) bool {
	_, found := slices.BinarySearch(sorted, user)
	return found
}

func hasItem(sorted []likes.Item, item likes.Item) bool {
	_, found := slices.BinarySearchFunc(sorted, item, compareItems)
	return found
}

func (l *listing) refresh(ctx context.Context, began journal.Stamp) error {
	list, err := l.from(ctx, MaxListed)
	if err != nil {
		return err
	}
	if list != nil {
		slices.SortFunc(list.Items, compareItems)
		slices.SortFunc(list.Owned, compareItems)
		slices.SortFunc(list.Locked, compareItems)
		slices.Sort(list.Users)
		slices.Sort(list.Barred)
	}
	l.last.Store(&stampedList{list, began})
	if list == nil {
		return errTooMany
	}
	return nil
}

// keepListed refreshes the list of restrictions while anything is restricted. It refreshes after each change made by
// this process, and otherwise at intervals of Config.Cache. A slow refresh delays the next one, to limit the load.
func (g *Guard) keepListed(ctx context.Context, name string, l *listing) {
	job := lifecycle.Job{
		Name:    name,
		Warning: "restrictions not listed; during an outage, requests for public items may fail",
		Log:     g.log,
	}
	for {
		if g.until.Load() <= 0 && !g.backingOff() {
			began := g.journal.View().Stamp
			err := l.refresh(ctx, began)
			job.Report(ctx, err)
			switch {
			case errors.Is(err, errTooMany):
				err = retry.Sleep(ctx, overflowPause)
			case err != nil:
				err = g.pauseListing(ctx, began, failedListPause)
			default:
				err = g.pauseListing(ctx, began, listPause)
			}
			if err != nil {
				return
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-time.After(max(g.keep, listTick)):
		}
	}
}

// pauseListing waits for a multiple of the time that a refresh took. It ends early if the whole list becomes invalid, as it
// does after a restart of the database. An outage would otherwise find no list for minutes.
func (g *Guard) pauseListing(ctx context.Context, began journal.Stamp, factor int) error {
	took := g.journal.View().At - began.At
	pause := min(time.Duration(factor)*took, g.stale/2)
	step := max(took, listTick)
	for ; pause > 0; pause -= step {
		if err := retry.Sleep(ctx, min(step, pause)); err != nil {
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
