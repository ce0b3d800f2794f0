package multidb

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// PutBlock implements [store.Catalog] in database 0.
func (s *Store) PutBlock(ctx context.Context, b store.Block, on bool) (bool, error) {
	return s.dbs[0].PutBlock(ctx, b, on)
}

// PutFollow implements [store.Catalog] in database 0.
func (s *Store) PutFollow(ctx context.Context, f store.Follow, on bool) (bool, error) {
	return s.dbs[0].PutFollow(ctx, f, on)
}

// Blocked implements [store.Catalog] in database 0.
func (s *Store) Blocked(ctx context.Context, viewer likes.UserID, users []likes.UserID, out []bool) error {
	return s.dbs[0].Blocked(ctx, viewer, users, out)
}

// totalsPage is the page size for summing a user's totals.
const totalsPage = 1000

// Totals implements [store.Catalog] by paging through the user's likes and
// items. It is not one snapshot, because the data spans databases.
func (s *Store) Totals(ctx context.Context, user likes.UserID) (store.Totals, error) {
	if len(s.dbs) == 1 {
		return s.dbs[0].Totals(ctx, user)
	}
	return SumTotalsOf(ctx, s, s.dbs[0], user)
}

// SumTotalsOf computes a user's totals page by page, for stores that cannot do it in one query. It reads the list of
// counters from the store's first database.
func SumTotalsOf(ctx context.Context, s DB, first any, user likes.UserID) (store.Totals, error) {
	if err := likes.CheckUser(user); err != nil {
		return store.Totals{}, err
	}
	restricts, err := s.Restricts(ctx) // if this is false, every item is live and has no owner
	if err != nil {
		return store.Totals{}, err
	}
	counters, err := tables.CountersIn(ctx, first)
	if err != nil {
		return store.Totals{}, err
	}
	t := store.NewTotals()
	for _, c := range slices.DeleteFunc(slices.Clone(counters), likes.Counter.IsTally) {
		n, err := countGiven(ctx, s, c, user, restricts)
		if err != nil {
			return store.Totals{}, err
		}
		add(t.Given, c, n)
	}
	if restricts {
		if err := sumReceived(ctx, s, counters, user, &t); err != nil {
			return store.Totals{}, err
		}
	}
	return t, nil
}

func add(sums map[likes.Counter]int64, c likes.Counter, n int64) {
	if n += sums[c]; n != 0 {
		sums[c] = n
	} else {
		delete(sums, c)
	}
}

// countGiven counts a user's edges on items that are not hidden or deleted.
func countGiven(ctx context.Context, s DB, c likes.Counter, user likes.UserID, restricts bool) (n int64, err error) {
	for after := (likes.Item{}); ; {
		page, err := s.LikedBy(ctx, c, user, after, totalsPage)
		if err != nil || len(page) == 0 {
			return n, err
		}
		n += int64(len(page))

		if restricts {
			notLive, err := s.CountNotLive(ctx, tables.Map(page, func(m likes.Member) likes.Item { return m.Edge.Item }))
			if err != nil {
				return 0, err
			}
			n -= notLive
		}

		if len(page) < totalsPage {
			return n, nil
		}
		after = page[len(page)-1].Edge.Item
	}
}

// sumReceived adds up the counters of the live items that a user owns.
func sumReceived(ctx context.Context, s DB, counters []likes.Counter, user likes.UserID, t *store.Totals) error {
	items, rows := make([]likes.Item, 0, totalsPage), make([]store.CountRow, totalsPage)
	for after, more := (likes.Item{}), true; more; {
		owned, err := s.Owned(ctx, user, after, totalsPage)
		if err != nil {
			return err
		}
		more = len(owned) == totalsPage
		items = items[:0]
		for _, o := range owned {
			items = append(items, o.Item)
			after = o.Item
		}
		for _, c := range counters {
			if err := s.Counts(ctx, c, items, rows[:len(items)]); err != nil {
				return err
			}
			for i, o := range owned {
				if o.HideCounts {
					add(t.ReceivedHidden, c, rows[i].N)
				} else {
					add(t.Received, c, rows[i].N)
				}
			}
		}
	}
	return nil
}

// ItemTypes implements [store.ItemTypes] in database 0.
func (s *Store) ItemTypes(ctx context.Context) (map[string]likes.ItemType, error) {
	return s.dbs[0].ItemTypes(ctx)
}

// RegisterItemTypes implements [store.ItemTypes] in database 0.
func (s *Store) RegisterItemTypes(ctx context.Context, types map[string]likes.ItemType) error {
	return s.dbs[0].RegisterItemTypes(ctx, types)
}

// LeaseInstance implements [store.Instances] in database 0.
func (s *Store) LeaseInstance(ctx context.Context, ask store.InstanceAsk) (uint16, error) {
	return s.dbs[0].LeaseInstance(ctx, ask)
}

// LeaveInstance implements [store.Instances] in database 0.
func (s *Store) LeaveInstance(ctx context.Context, holder string) error {
	return s.dbs[0].LeaveInstance(ctx, holder)
}

// LockRound implements [store.JobLocks] in database 0.
func (s *Store) LockRound(ctx context.Context, name string, every time.Duration) (bool, error) {
	return s.dbs[0].LockRound(ctx, name, every)
}
