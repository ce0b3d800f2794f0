package toplists_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/feedtest"
)

// requireHistory expects 0 for the days that want lacks.
func requireHistory(t *testing.T, lists *toplists.Lists, key store.Key, want map[time.Time]int64) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		days, err := lists.History(t.Context(), key, toplists.MaxDays)
		require.NoError(c, err)
		require.Len(c, days, toplists.MaxDays)
		for i, d := range days {
			date := dateOf(lists.Now()).AddDate(0, 0, i-364)
			require.Equal(c, toplists.DayCount{Date: date, Count: want[date]}, d, "%v", key)
		}
	}, time.Minute, 50*time.Millisecond)
}

func dateOf(t time.Time) time.Time { return t.UTC().Truncate(day) }

func TestViewsOutliveTheirEventsThroughAnUpgradeAndARefill(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		ctx, now, post := t.Context(), time.Now(), likes.Item{Type: 1, ID: 1}
		earlier, views := now.Add(-3*day), store.Key{Counter: likes.Views, Item: post}
		visit := func(user int, at time.Time) {
			r.Replay(feedtest.Write(likes.Set, user, 1, at))
			require.NoError(t, r.DB.Add(ctx, []store.Add{{Key: views, Event: likes.NewEventID(at), At: at}}, nil, make([]store.Added, 1)))
		}
		lists := start(r)
		check := func(today, week int64) {
			defer r.Go(lists.Run)()
			for _, counter := range []likes.Counter{likes.Likes, likes.Views} {
				requireHistory(t, lists, store.Key{Counter: counter, Item: post}, map[time.Time]int64{dateOf(earlier): 1, dateOf(now): today})
			}
			requireList(t, lists, toplists.Query{Board: toplists.Board{Counter: likes.Views, Type: 1}, Window: toplists.Week}, []toplists.Item{{ID: 1, Count: week}})
		}
		dropState := func(field string, batches ...tables.Batch) {
			job, err := changes.LoadJob[map[string]json.RawMessage](ctx, r.Feed, changes.TopJob)
			require.NoError(t, err)
			delete(job.State, field)
			require.NoError(t, job.Save(ctx, outbox.Edit{Batches: batches}))
		}
		visit(1, earlier)
		visit(2, now)
		check(1, 2)
		_, err := r.DB.Forget(ctx, now.Add(-day), 10)
		require.NoError(t, err)

		days, err := r.DB.Tables().Scan(ctx, tables.TopDays, nil, 10)
		require.NoError(t, err)
		dropState("Day", tables.Batch{Table: tables.TopDays, Delete: days}) // as an earlier release leaves the store
		visit(3, now)
		check(2, 3)

		dropState("Cursor") // as after a restore
		visit(4, now)
		check(3, 3)
	})
}
