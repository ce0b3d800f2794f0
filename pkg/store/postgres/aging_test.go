package postgres_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
)

func TestStepsReadFewPagesOfALargeTable(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.StartHostPostgres(t, "shared_preload_libraries=pg_stat_statements", "autovacuum=off"))
	r.run(t, "create extension pg_stat_statements")
	pages := func(t *testing.T, table string, step func()) int64 {
		r.run(t, "select pg_stat_statements_reset()")
		step()
		n, err := r.Int(t.Context(), "select sum(shared_blks_hit + shared_blks_read)::bigint from pg_stat_statements where query ~ 'from "+table+"'")
		require.NoError(t, err)
		return n
	}

	t.Run("forgetting events", func(t *testing.T) {
		const events = "insert into tally_events (event_id, counter, item_type, item_id, at) select gen_random_uuid(), 3, 1, 1, to_timestamp(n) from "
		r.run(t, events+"generate_series(2, 30001) n")
		forget := func(limit, want int) {
			n, err := r.Forget(t.Context(), time.Now(), limit)
			require.NoError(t, err)
			require.Equal(t, want, n)
		}
		first := pages(t, "tally_events", func() { forget(10, 10) })
		for range 29 {
			forget(1000, 1000)
		}
		require.LessOrEqual(t, pages(t, "tally_events", func() { forget(10, 10) }), first+10)
		r.run(t, events+"generate_series(1, 1) n")
		forget(1000, 980)
		forget(1000, 1) // it arrived behind the position
	})

	t.Run("scanning a slot", func(t *testing.T) {
		r.run(t, `insert into edges (counter, item_type, item_id, user_id, clock, liked_at, liked, was)
			select 1, 1, n, 1, 1, now(), true, false from generate_series(1, 10000) n order by hashint8(n)`, "vacuum analyze edges")
		read := pages(t, "edges", func() {
			page, err := r.SlotEdges(t.Context(), &shard.Set{0: true, 1: true, 2: true, 3: true}, likes.Edge{}, 1000)
			require.NoError(t, err)
			require.NotEmpty(t, page.Rows)
		})
		require.Less(t, read, int64(200))
	})
}

func TestConnectionsDoNotExpireTogether(t *testing.T) {
	t.Parallel()
	require.Equal(t, 15*time.Minute, postgres.LifetimeJitter(newRaw(t, containers.SharedPostgres(t)).Store))
}
