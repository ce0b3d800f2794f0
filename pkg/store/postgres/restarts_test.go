package postgres_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
)

func TestRestartsAreToldFromOtherNewEpochs(t *testing.T) {
	t.Parallel()
	const restart = "update likectl_meta set server_started = 1"
	r := newRaw(t, containers.SharedPostgres(t))
	lease(t, r, 2)
	after := func(sql string) map[likes.Epoch]map[int]int64 {
		execute(t, r.conn, sql)
		postgres.CloseIdle(r.Store)
		restarts, err := r.Restarts(t.Context(), topic, countAt(t, r).Version.Epoch)
		require.NoError(t, err)
		return restarts
	}
	require.Empty(t, after(restart), "below tier 4")
	require.NoError(t, r.Place(t.Context(), store.Placement{Topic: topic, Layout: shard.Layout{Partitions: 2, Stripes: 2}, Keyspace: "likes"}))

	want := map[likes.Epoch]map[int]int64{countAt(t, r).Version.Epoch: {0: 5, 1: 6}}
	require.Equal(t, want, after("update likectl_log set next = 5 + partition;"+restart))
	want[countAt(t, r).Version.Epoch] = map[int]int64{0: 9, 1: 9}
	require.Equal(t, want, after("update likectl_log set next = 9;"+restart+", server_timeline = null"), "a failover")

	require.Empty(t, after("update likectl_meta set epoch = epoch + 1"), "a slot move, or a start that an earlier release recorded")
	require.Len(t, after(restart), 1)
	require.Empty(t, after(restart+", server_id = server_id || '0'"), "a restored dump")

	require.Len(t, after("insert into likectl_notes select 'restart ' || lpad(n::text, 19, '0'), '' from generate_series(1, 50) n;"+restart), 1)
	require.Equal(t, "33", text(t, r.conn, "select count(*)::text from likectl_notes where name like 'restart %'"))

	before := countAt(t, r).Version.Epoch
	require.Empty(t, after("drop table likectl_notes cascade;"+restart))
	require.Greater(t, countAt(t, r).Version.Epoch, before, "the start is recorded without the note")
}

func TestOutdatingTheCacheCountsAsARestartHoweverOften(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	lease(t, r, 2)
	before := countAt(t, r).Version.Epoch
	require.NoError(t, r.OutdateCache(t.Context()))
	require.Greater(t, countAt(t, r).Version.Epoch, before, "below tier 4")

	require.NoError(t, r.Place(t.Context(), store.Placement{Topic: topic, Layout: shard.Layout{Partitions: 2, Stripes: 2}, Keyspace: "likes"}))
	execute(t, r.conn, "update likectl_log set next = 5 + partition")
	want := map[likes.Epoch]map[int]int64{}
	for range 40 {
		want[countAt(t, r).Version.Epoch] = map[int]int64{0: 5, 1: 6}
		require.NoError(t, r.OutdateCache(t.Context()))
	}
	got, err := r.Restarts(t.Context(), topic, countAt(t, r).Version.Epoch)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Equal(t, "33", text(t, r.conn, "select count(*)::text from likectl_notes where name like 'restart %'"))
}

func TestOutdatingTheCacheTakesNoNewEpochForAFailover(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	lease(t, r, 2)
	execute(t, r.conn, "select pg_advisory_lock(hashtextextended('likectl_epoch', 0))")
	outdated := make(chan error, 1)
	go func() { outdated <- r.OutdateCache(t.Context()) }()
	awaitLocks(t, r, 1)

	execute(t, r.conn, "update likectl_meta set epoch = epoch + 1")
	postgres.CloseIdle(r.Store)
	seen := countAt(t, r).Version.Epoch
	execute(t, r.conn, "select pg_advisory_unlock_all()")

	require.NoError(t, <-outdated)
	require.Greater(t, countAt(t, r).Version.Epoch, seen)
}
