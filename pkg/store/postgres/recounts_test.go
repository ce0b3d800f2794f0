package postgres_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
)

func TestEachStartIsListedUntilARecountIncludesIt(t *testing.T) {
	t.Parallel()
	const restart = "update likectl_meta set server_started = 1"
	ctx, r := t.Context(), newRaw(t, containers.SharedPostgres(t))
	lease(t, r, 2)
	require.NoError(t, r.Place(ctx, store.Placement{Topic: topic, Layout: shard.Layout{Partitions: 2, Stripes: 2}, Keyspace: "likes"}))
	after := func(sql string) store.Recount {
		execute(t, r.conn, sql)
		postgres.CloseIdle(r.Store)
		state, err := r.Recount(ctx, topic)
		require.NoError(t, err)
		return state
	}
	include := func(state store.Recount) store.Recount {
		state.Update([]store.LogBounds{{First: 2, End: 20}, {End: 30}}, func(partition int) bool { return partition == 0 })
		require.NoError(t, r.SaveRecount(ctx, topic, state))
		return after("select")
	}
	require.Len(t, after(restart).Starts, 1)
	state := include(after("update likectl_notes set text = (text::jsonb - 'recount')::text where name like 'restart %'"))
	require.Zero(t, state.Left(), "a start before the upgrade")

	require.NoError(t, r.OutdateCache(ctx))
	require.Empty(t, after("update likectl_meta set epoch = epoch + 1").Starts)

	after("update likectl_log set next = 9;" + restart)
	require.NoError(t, store.EditRecount(ctx, r, topic, func(s *store.Recount) { s.Repaired++ }))
	state = include(after("update likectl_log set next = 12;" + restart + ", server_timeline = null"))
	require.Equal(t, []store.RecountRange{{From: 9, To: 20}}, state.Ranges)

	outdated := state
	state = include(after("update likectl_log set next = 5;" + restart + ", server_id = server_id || '0'"))
	require.Equal(t, []store.RecountRange{{From: 5, To: 20}}, state.Ranges, "a restored dump")
	require.False(t, state.Incomplete)

	outdated.Ranges = nil
	require.ErrorIs(t, r.SaveRecount(ctx, topic, outdated), likes.ErrFenced)
	state.Ranges = nil
	state.Source.Server--
	require.ErrorIs(t, r.SaveRecount(ctx, topic, state), likes.ErrFenced, "the repairs were made on another server")

	require.NoError(t, store.InheritRecount(ctx, r, "next", topic))
	next, err := r.Recount(ctx, "next")
	require.NoError(t, err)
	require.True(t, next.Incomplete)

	for cause, sql := range map[string]string{
		"expired records":          "update likectl_log set next = 1;" + restart,
		"a restore without a note": "update likectl_meta set epoch = epoch + 1, history = history + 1",
	} {
		require.NoError(t, store.EditRecount(ctx, r, topic, func(s *store.Recount) { s.Incomplete = false }))
		require.True(t, include(after(sql)).Incomplete, cause)
	}
	require.NoError(t, r.DropEdgeCounts(ctx))
	state = after("select")
	require.Zero(t, state.Left())
}

func TestACorrectionAppliesOnceAndInItsEpoch(t *testing.T) {
	t.Parallel()
	ctx, r := t.Context(), newRaw(t, containers.SharedPostgres(t))
	require.NoError(t, r.Record(ctx, true, false))
	hot := store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}
	missing := store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 2}}
	require.NoError(t, r.Reshape(ctx, hot, func(s *store.Shape) (bool, error) {
		s.N, s.Shards = 10, 2
		return true, nil
	}))
	read := func() store.CountSnapshot {
		snap, err := r.ReadCounts(ctx, store.CountQuery{Topic: topic, Keys: []store.Key{hot, missing}})
		require.NoError(t, err)
		return snap
	}
	correct := func(epoch likes.Epoch) []store.Key {
		done, err := r.CorrectCounts(ctx, []store.Correction{{Key: hot, By: -3, Epoch: epoch, Generation: 1}, {Key: missing, By: 5, Epoch: epoch}})
		require.NoError(t, err)
		return done
	}
	ended := read().Epoch
	require.NoError(t, r.RaiseEpoch(ctx))
	require.Empty(t, correct(ended))

	execute(t, r.conn, "update edge_counts set count = count + 1, changes = changes + 1 where shard = 2; delete from cache_dirty")
	require.Equal(t, []store.Key{hot, missing}, correct(read().Epoch))
	require.Empty(t, correct(read().Epoch))
	want := []store.Counted{{Key: hot, N: 8, Version: store.FirstVersion(3)}, {Key: missing, N: 5, Version: store.FirstVersion(2)}}
	require.Equal(t, want, read().Counts)
	require.Equal(t, "2", text(t, r.conn, "select count(*)::text from cache_dirty"))
	require.Equal(t, "1", text(t, r.conn, "select count(*)::text from change_outbox where id < 0"))
}

func TestADatabaseWithoutAPlacementNotesItsStarts(t *testing.T) {
	t.Parallel()
	for _, sign := range []string{"insert into likectl_redo (topic, partition, redo) values ('%s', 0, '')", "insert into likectl_notes values ('recount %s', '{}')"} {
		r := newRaw(t, containers.SharedPostgres(t))
		lease(t, r, 2)
		execute(t, r.conn, fmt.Sprintf(sign, topic)+"; update likectl_log set next = 5; update likectl_meta set server_started = 1")
		postgres.CloseIdle(r.Store)
		state, err := r.Recount(t.Context(), topic)
		require.NoError(t, err)
		require.Len(t, state.Starts, 1)
		require.Equal(t, map[int]int64{0: 5, 1: 5}, state.Starts[0].Offsets)
	}
}
