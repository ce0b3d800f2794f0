package top_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/internal/feedtest"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/top"
)

// countedSums counts the sums of daily counts that a database computes.
type countedSums struct {
	sqlstore.Database
	sums atomic.Int64
}

func (c *countedSums) SumDays(ctx context.Context, keys []store.Key, first, last int64) ([]int64, error) {
	c.sums.Add(int64(len(keys)))
	return c.Database.SumDays(ctx, keys, first, last)
}

func TestAnItemsDaysAreSummedOnceADay(t *testing.T) {
	t.Parallel()
	r := feedtest.SQLite(t)
	whole, ok := r.DB.(sqlstore.Database)
	require.True(t, ok)
	db := &countedSums{Database: whole}
	r.Feed.Databases[0] = db
	now := time.Now()
	var daysLater atomic.Int64
	lists := start(r)
	lists.Now = func() time.Time { return now.Add(time.Duration(daysLater.Load()) * day) }
	requireCounts := func(month, year int64) {
		t.Helper()
		requireList(t, lists, top.Query{Board: posts, Window: top.Month}, []top.Item{{ID: 1, Count: month}})
		requireList(t, lists, top.Query{Board: posts, Window: top.Year}, []top.Item{{ID: 1, Count: year}})
	}
	r.Replay(feedtest.Write(likes.Set, 1, 1, now.Add(-100*day)), feedtest.Write(likes.Set, 2, 1, now.Add(-29*day)))
	r.Go(lists.Run)
	requireCounts(1, 2)
	r.Replay(feedtest.Write(likes.Set, 3, 1, now))
	requireCounts(2, 3)

	require.Positive(t, db.sums.Swap(0))
	r.Replay(feedtest.Write(likes.Set, 4, 1, now))
	requireCounts(3, 4)
	r.Replay(feedtest.Write(likes.Clear, 1, 1, now))
	requireCounts(3, 3)
	require.Zero(t, db.sums.Load())

	daysLater.Store(1)
	requireCounts(2, 3)
}
