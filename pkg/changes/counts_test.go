package changes_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/feedtest"
)

func TestAnEdgeDeletedByHandIsNoErasure(t *testing.T) {
	t.Parallel()
	const ann, bob = 0x616e6e616e6e, 0x626f62626f62 // "annann", "bobbob"
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	r := feedtest.Postgres(t, dsn)
	require.NoError(t, r.Feed.Record(t.Context()))
	r.Replay(like(ann, 1), like(ann, 2))
	r.Replay(like(bob, 1))
	db, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	_, err = db.Exec(t.Context(), "delete from edges where item_id = 1")
	require.NoError(t, err)
	require.NoError(t, db.Close(t.Context()))
	all := read(r, "", 10).Changes
	require.Len(t, all, 5)
	for _, c := range all {
		require.NotNil(t, c.UserID)
		require.NotEqual(t, "erasure", c.Cause)
	}

	r.Erase(bob, 0) // it finds no edge
	require.Eventually(t, func() bool { return changes.Eraser{Feed: r.Feed}.Erase(t.Context(), bob) == nil }, time.Minute, 10*time.Millisecond)
	require.NotContains(t, stored(r), "bobbob")
	require.Contains(t, stored(r), "annann")
}

func TestARepairBringsTheNewCount(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		r.Replay(like(1, 1))
		key := store.KeyOf(like(1, 1).Edge)
		require.NoError(t, r.DB.Tables().Write(t.Context(), tables.Batch{Table: tables.Counters, Delete: []tables.Row{tables.CountRow(store.Counted{Key: key})}}))
		require.NoError(t, r.Feed.Record(t.Context()))
		_, err := r.DB.Repair(t.Context(), key)
		require.NoError(t, err)
		all := read(r, "", 10).Changes
		require.Equal(t, []string{"nobody like 1 import", "nobody unlike 1 import"}, lines(all))
		require.EqualValues(t, 1, *all[1].Count)
	})
}

func TestAChangeOfAddsToBringsTheNewCounts(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		earlier := likes.ConfiguredCounter(10, true)
		_, err := r.DB.SetStartingTotals(t.Context(), []store.StartingTotal{{Key: store.Key{Counter: earlier, Item: likes.Item{Type: 1, ID: 2}}, N: 500}})
		require.NoError(t, err)
		require.NoError(t, r.Feed.Record(t.Context()))
		cursor, column := read(r, "now", 10).NextCursor, map[string]int64{}
		for _, step := range []struct {
			to   likes.Counter
			want map[string]int64
		}{{likes.Likes, map[string]int64{"likes": 500}}, {likes.Saves, map[string]int64{"likes": 0, "saves": 500}}, {0, map[string]int64{"likes": 0, "saves": 0}}} {
			if r.Feed.StartingTotals = nil; step.to != 0 {
				r.Feed.StartingTotals = map[likes.Counter]likes.Counter{step.to: earlier}
			}
			stop := r.Go(func(ctx context.Context) { r.Feed.Run(ctx, nil) })
			require.EventuallyWithT(t, func(c *assert.CollectT) {
				page, err := r.Feed.Read(t.Context(), cursor, 10)
				require.NoError(c, err)
				for _, change := range page.Changes {
					column[change.Counter] = *change.Count
				}
				cursor = page.NextCursor
				require.Equal(c, step.want, column)
			}, time.Minute, 20*time.Millisecond)
			stop()
		}
	})
}
