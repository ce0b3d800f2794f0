package toplists_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/clock"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/feedtest"
)

// aging runs the lists in virtual time, with a clock that can be set.
type aging struct {
	feedtest.Rig
	lists *toplists.Lists
	db    *watched
	ahead atomic.Int64
}

// watched counts the work of a database, and can slow it down.
type watched struct {
	sqlstore.Database
	sums, scanned atomic.Int64
	// A sum of more than maxSums keys times out. A scanned counter takes scanCost.
	maxSums, scanCost atomic.Int64
}

func (w *watched) SumDays(ctx context.Context, keys []store.Key, first, last int64) ([]int64, error) {
	if most := w.maxSums.Load(); most > 0 && int64(len(keys)) > most {
		return nil, context.DeadlineExceeded
	}
	w.sums.Add(int64(len(keys)))
	return w.Database.SumDays(ctx, keys, first, last)
}

func (w *watched) Tables() tables.Store { return watchedTables{w.Database.Tables(), w} }

type watchedTables struct {
	tables.Store
	db *watched
}

func (w watchedTables) Scan(ctx context.Context, t *tables.Table, after *tables.Row, limit int) ([]tables.Row, error) {
	rows, err := w.Store.Scan(ctx, t, after, limit)
	if t == tables.Counters {
		w.db.scanned.Add(int64(len(rows)))
		<-time.After(time.Duration(int64(len(rows)) * w.db.scanCost.Load()))
	}
	return rows, err
}

func runAging(t *testing.T, test func(*testing.T, *aging)) {
	bubbletest.Run(t, func(t *testing.T) {
		time.Sleep(time.Until(likes.ClockEpoch().AddDate(2, 0, 0).Add(time.Hour)))
		a := &aging{Rig: feedtest.SQLite(t)}
		whole, ok := a.DB.(sqlstore.Database)
		require.True(t, ok)
		a.db = &watched{Database: whole}
		a.Feed.Alone = true
		a.Feed.Retention = time.Minute
		a.Feed.Databases[0] = a.db
		a.lists = start(a.Rig)
		a.lists.Scores = nil
		a.lists.Now = func() time.Time { return time.Now().Add(time.Duration(a.ahead.Load())) }
		test(t, a)
	})
}

func (a *aging) setClock(ahead time.Duration) {
	a.ahead.Store(int64(ahead))
	<-time.After(5 * time.Second)
}

// like gives the posts from first to last a like of some age.
func (a *aging) like(user, first, last int, age time.Duration) {
	var ms []likes.Mutation
	for item := first; item <= last; item++ {
		ms = append(ms, feedtest.Write(likes.Set, user, item, time.Now().Add(-age)))
	}
	a.Replay(ms...)
}

func (a *aging) list(window toplists.Window) []toplists.Item {
	list, _ := a.lists.Read(a.T.Context(), toplists.Query{Board: posts, Window: window})
	return list.Items
}

func (a *aging) awaitFirst(window toplists.Window, want toplists.Item) {
	a.T.Helper()
	require.Eventually(a.T, func() bool { return slices.Index(a.list(window), want) == 0 }, 5*time.Minute, time.Second, "%v in window %d", want, window)
}

func (a *aging) rows(t *tables.Table) int {
	rows, err := a.DB.Tables().Scan(a.T.Context(), t, nil, tables.Page)
	require.NoError(a.T, err)
	return len(rows)
}

func TestAnItemsDaysAreSummedOnce(t *testing.T) {
	runAging(t, func(t *testing.T, a *aging) {
		requireCounts := func(month, year int64) {
			t.Helper()
			a.awaitFirst(toplists.Month, toplists.Item{ID: 1, Count: month})
			a.awaitFirst(toplists.Year, toplists.Item{ID: 1, Count: year})
		}
		a.like(1, 1, 1, 100*day)
		a.like(2, 1, 1, 29*day)
		a.Go(a.lists.Run)
		requireCounts(1, 2)
		a.like(3, 1, 1, 0)
		requireCounts(2, 3)

		require.Positive(t, a.db.sums.Swap(0))
		a.like(4, 1, 1, 0)
		requireCounts(3, 4)
		a.Replay(feedtest.Write(likes.Clear, 1, 1, time.Now()))
		requireCounts(3, 3)
		a.setClock(day)
		requireCounts(2, 3)
		require.Zero(t, a.db.sums.Load())
	})
}

func TestMidnightRecountsOnlyLeadersAndRisingItems(t *testing.T) {
	runAging(t, func(t *testing.T, a *aging) {
		a.like(1, 1, 500, 29*day)
		a.like(1, 1000, 1000+2*toplists.Depth, 10*day)
		a.like(2, 600, 600, -day)
		a.like(3, 600, 600, -day)
		a.Go(a.lists.Run)
		a.awaitFirst(toplists.Month, toplists.Item{ID: 1000 + 2*toplists.Depth, Count: 1})
		a.db.sums.Store(0)
		a.setClock(day)
		a.awaitFirst(toplists.Month, toplists.Item{ID: 600, Count: 2})
		require.EqualValues(t, 2, a.db.sums.Load())
	})
}

func TestAScoreRisesWhenADownvoteGrowsOld(t *testing.T) {
	runAging(t, func(t *testing.T, a *aging) {
		a.lists.Scores = toplists.Scores{score.Counter(): score}
		var ms []likes.Mutation
		for item := 1; item <= 2+2*toplists.Depth; item++ { // item 1 leads no list
			age := 10 * day
			if item == 1 {
				age = 29 * day
			}
			down := feedtest.Write(likes.Set, 2, item, time.Now().Add(-age))
			down.Edge.Counter = likes.Saves
			ms = append(ms, down, feedtest.Write(likes.Set, 1, item, time.Now().Add(-10*day)))
		}
		a.Replay(ms...)
		a.Go(a.lists.Run)
		q := toplists.Query{Board: toplists.Board{Counter: score.Counter(), Type: 1}, Window: toplists.Month}
		requireList(t, a.lists, q, []toplists.Item{})
		a.setClock(day)
		requireList(t, a.lists, q, []toplists.Item{{ID: 1, Count: 1}})
	})
}

func TestARebuildIsPacedAndStopsNoList(t *testing.T) {
	runAging(t, func(t *testing.T, a *aging) {
		const items = 3 * toplists.Depth
		a.like(1, 1, 10, 10*day)
		a.like(1, 11, items, 29*day)
		var others []likes.Mutation
		for item := range 500 {
			m := feedtest.Write(likes.Set, 1, 1+item, time.Now())
			m.Edge.Item.Type = 2
			others = append(others, m)
		}
		a.Replay(others...)
		a.Go(a.lists.Run)
		a.awaitFirst(toplists.Month, toplists.Item{ID: items, Count: 1})

		a.db.scanned.Store(0)
		a.db.scanCost.Store(int64(2 * time.Millisecond))
		a.setClock(day) // all leaders of the month leave it
		a.like(2, 1, 1, -day)
		a.awaitFirst(toplists.Hour, toplists.Item{ID: 1, Count: 1})
		require.Positive(t, a.db.scanned.Load())
		require.Less(t, a.db.scanned.Load(), int64(items/2))

		require.Eventually(t, func() bool { return len(a.list(toplists.Month)) == 10 }, 5*time.Minute, time.Second)
		require.Equal(t, toplists.Item{ID: 1, Count: 2}, a.list(toplists.Month)[0], "liked after the rebuild had passed it")
		require.InDelta(t, items, a.db.scanned.Load(), 100, "one list of one board")
	})
}

func TestAStepThatTimesOutIsRetriedSmaller(t *testing.T) {
	runAging(t, func(t *testing.T, a *aging) {
		a.Go(a.lists.Run)
		requireList(t, a.lists, toplists.Query{Board: posts}, []toplists.Item{})
		a.db.maxSums.Store(50)
		a.like(1, 1, 300, 0)
		a.awaitFirst(toplists.Year, toplists.Item{ID: 300, Count: 1})
	})
}

func TestUnusedListsGoOnceTheyHaveMissedChanges(t *testing.T) {
	runAging(t, func(t *testing.T, a *aging) {
		a.like(1, 1, 1, 0)
		stop := a.Go(a.lists.Run)
		a.awaitFirst(toplists.Week, toplists.Item{ID: 1, Count: 1})
		stop()
		stop = a.Go(func(ctx context.Context) { toplists.RemoveIfUnused(ctx, a.Feed) })
		<-time.After(11 * time.Minute)
		require.Positive(t, a.rows(tables.TopBuckets))
		a.like(2, 1, 1, 0)
		<-time.After(10 * time.Minute)
		require.Zero(t, a.rows(tables.TopBuckets)+a.rows(tables.TopSums)+a.rows(tables.TopLists))
		require.Equal(t, 1, a.rows(tables.TopDays))
		stop()
		a.Go(a.lists.Run)
		a.awaitFirst(toplists.Week, toplists.Item{ID: 1, Count: 2})
	})
}

func TestListsAndHistorySurviveAWrongClock(t *testing.T) {
	for name, wrong := range map[string]time.Duration{"ahead": 730 * day, "behind": -400 * day, "hours ahead": 5 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			runAging(t, func(t *testing.T, a *aging) {
				views := store.Key{Counter: likes.Views, Item: likes.Item{Type: 1, ID: 1}}
				viewed := time.Now().Add(-20 * day)
				require.NoError(t, a.DB.Add(t.Context(), []store.Add{{Key: views, Event: likes.NewEventID(viewed), At: viewed}}, nil, make([]store.Added, 1)))
				a.like(1, 1, 1, 0)
				stop := a.Go(a.lists.Run)
				a.awaitFirst(toplists.Year, toplists.Item{ID: 1, Count: 1})
				_, err := a.DB.Forget(t.Context(), time.Now(), 1) // only the history has the view now
				require.NoError(t, err)
				stop()

				a.setClock(wrong)
				a.Go(a.lists.Run)
				a.like(2, 1, 1, 0)
				a.awaitFirst(toplists.AllTime, toplists.Item{ID: 1, Count: 2})
				a.setClock(wrong + 10*time.Minute) // old buckets are deleted this often

				a.setClock(0)
				a.like(3, 1, 1, 0)
				for window := range toplists.Year + 1 {
					a.awaitFirst(window, toplists.Item{ID: 1, Count: 3})
				}
				requireHistory(t, a.lists, views, map[time.Time]int64{dateOf(viewed): 1})
			})
		})
	}
}

func TestOldRowsGoOnceAJumpIsBelieved(t *testing.T) {
	runAging(t, func(t *testing.T, a *aging) {
		a.like(1, 1, 1, 0)
		a.like(2, 1, 1, 364*day)
		a.Go(a.lists.Run)
		a.awaitFirst(toplists.Year, toplists.Item{ID: 1, Count: 2})
		a.setClock(10 * day)
		require.Equal(t, 2, a.rows(tables.TopDays))
		a.setClock(10*day + clock.Probation)
		a.setClock(10*day + clock.Probation + 10*time.Minute)
		require.Equal(t, 1, a.rows(tables.TopDays))
		buckets, err := a.DB.ReadRows(t.Context(), outbox.All(tables.TopBuckets), 1)
		require.NoError(t, err)
		require.Empty(t, buckets)
	})
}
