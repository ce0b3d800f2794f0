package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

// openPair starts a primary with a synchronous standby and a store over both.
func openPair(t *testing.T) (*containers.PostgresPair, *postgres.Store) {
	t.Helper()
	pair := containers.StartPostgresPair(t)
	_, err := migratePartitioned(t.Context(), pair.DSN("postgres"))
	require.NoError(t, err)
	poll(t, "the standby has replayed the schema", func() bool { // a commit waits only until it is flushed there
		r, err := postgres.OpenReplica(t.Context(), config(pair.Standby.DSN("postgres")))
		return err == nil && r.Close() == nil
	})
	c := config(pair.DSN("postgres"))
	c.Cached, c.StatementTimeout = true, 3*time.Second
	return pair, openBy(t, c)
}

// epochOf commits a like and returns the epoch of its count.
func epochOf(t *testing.T, s store.Edges, w store.Write) likes.Epoch {
	t.Helper()
	var epoch likes.Epoch
	poll(t, "a commit succeeds", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		out := make([]store.Written, 1)
		err := s.Commit(ctx, store.Commit{Writes: []store.Write{w}}, out)
		epoch = out[0].Version.Epoch
		return err == nil
	})
	return epoch
}

// TestPromotionLosesNothing: the primary is killed under writes and its synchronous
// replica promoted. The store finds it by itself, in a new epoch, with every like
// that was acknowledged; and when the old primary comes back it stays.
func TestPromotionLosesNothing(t *testing.T) {
	t.Parallel()
	const writers, batch = 4, 10
	pair, s := openPair(t)
	before := epochOf(t, s, like(1, 1000))
	left := marked(t, s, like(2, 1000)) // nobody cleans it on this timeline

	var mu sync.Mutex
	var acked []likes.Edge
	var uncertain int
	reached, stop := make(chan struct{}), make(chan struct{})
	var once sync.Once
	var done sync.WaitGroup
	for w := range writers {
		done.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				ws := make([]store.Write, batch)
				for i := range ws {
					ws[i] = like(int64(w*1_000_000+n*batch+i+10), int64(w%2+1))
				}
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				err := commit(ctx, s, ws...)
				cancel()
				mu.Lock()
				if errors.Is(err, likes.ErrUncertain) {
					uncertain++
				}
				for i := range ws {
					if err == nil {
						acked = append(acked, ws[i].Edge)
					}
				}
				if len(acked) > longtest.Pick(15, 100)*batch {
					once.Do(func() { close(reached) })
				}
				mu.Unlock()
			}
		})
	}
	<-reached
	pair.Primary.Kill(t)
	pair.Promote(t)
	promoted := time.Now()
	after := epochOf(t, s, like(3, 1000))
	t.Logf("writes again %v after the promotion; epochs %d and %d", time.Since(promoted).Round(time.Millisecond), before, after)
	require.Greater(t, after, before)
	close(stop)
	done.Wait()
	t.Logf("%d likes acknowledged, %d batches uncertain", len(acked), uncertain)
	require.Positive(t, uncertain, "the kill met no batch in flight")
	for _, e := range acked {
		out := make([]likes.Register, 1)
		require.NoError(t, s.Registers(t.Context(), e.Counter, e.User, []likes.Item{e.Item}, out))
		require.True(t, out[0].Liked, "%v was acknowledged", e)
	}
	requireExact(t, s)

	// A row from before is there, and its id from before names nothing.
	require.NoError(t, s.Clean(t.Context(), []int64{left}))
	rows, err := s.Dirty(t.Context(), 0, store.MaxDirty)
	require.NoError(t, err)
	require.Equal(t, []store.CacheKey{like(2, 1000).Edge}, rows[1].Keys)

	// The old primary takes connections again, and is the first host: not used.
	pair.Primary.Start(t)
	postgres.CloseIdle(s)
	require.Equal(t, after, epochOf(t, s, like(4, 1000)))
	n := 0
	require.NoError(t, connect(t, pair.Standby.DSN("postgres")).QueryRow(t.Context(),
		"select count(*) from edges where item_id = 1000 and user_id = 4").Scan(&n))
	require.Equal(t, 1, n)
	// A store that has seen only the old primary accepts it. One that has seen the new history rejects it.
	old := config(pair.Primary.DSN("postgres"))
	stale := openBy(t, old)
	require.NoError(t, stale.Counts(t.Context(), likes.Likes, []likes.Item{{Type: 1, ID: 1}}, make([]store.CountRow, 1)))
	postgres.SeeEpoch(stale, after)
	err = stale.Counts(t.Context(), likes.Likes, []likes.Item{{Type: 1, ID: 1}}, make([]store.CountRow, 1))
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "older history")
}

// TestReplica reads a standby, tells how far behind it is, and goes on while its primary is down and after its
// promotion.
func TestReplica(t *testing.T) {
	t.Parallel()
	pair, s := openPair(t)
	_, err := postgres.Open(t.Context(), config(pair.Standby.DSN("postgres")))
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "is a standby")
	// Whatever the order of the hosts, the one that takes writes is meant.
	swapped := fmt.Sprintf("postgres://postgres:likectl@%s,%s/postgres?sslmode=disable", pair.Standby.Addr(), pair.Primary.Addr())
	require.False(t, inspect(t, swapped).ReadOnly)
	_, err = migratePartitioned(t.Context(), swapped)
	require.NoError(t, err)
	require.NoError(t, commit(t.Context(), openBy(t, config(swapped)), like(9, 9)))

	r, err := postgres.OpenReplica(t.Context(), config(pair.Standby.DSN("postgres")))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	require.Equal(t, "postgres "+pair.Standby.Addr()+"/postgres", r.String())
	item := likes.Item{Type: 1, ID: 1}
	check := func(want int64) {
		t.Helper()
		rows, registers := make([]store.CountRow, 1), make([]likes.Register, 1)
		require.NoError(t, r.Counts(t.Context(), likes.Likes, []likes.Item{item}, rows))
		require.Equal(t, want, rows[0].N)
		require.NoError(t, r.Registers(t.Context(), likes.Likes, 1, []likes.Item{item}, registers))
		require.True(t, registers[0].Liked)
		likers, err := r.Likers(t.Context(), likes.Likes, item, 0, 10)
		require.NoError(t, err)
		require.Len(t, likers, int(want))
		liked, err := r.LikedBy(t.Context(), likes.Likes, 1, likes.Item{}, 10)
		require.NoError(t, err)
		require.Len(t, liked, 1)
	}
	caughtUp := func() {
		t.Helper()
		end, err := s.LogEnd(t.Context())
		require.NoError(t, err)
		poll(t, "the replica has replayed it", func() bool {
			lag, err := r.Lag(t.Context())
			require.NoError(t, err)
			return lag.Replayed.Reached(end) && lag.CaughtUp
		})
	}
	require.NoError(t, commit(t.Context(), s, like(1, 1), like(2, 1)))
	caughtUp()
	check(2)

	// Nothing is replayed: what is committed meanwhile is missing, and the lag says so.
	// (A synchronous standby acknowledges what it has received.)
	standby := connect(t, pair.Standby.DSN("postgres"))
	_, err = standby.Exec(t.Context(), "select pg_wal_replay_pause()")
	require.NoError(t, err)
	poll(t, "the replay is paused", func() bool {
		var paused bool
		require.NoError(t, standby.QueryRow(t.Context(), "select pg_get_wal_replay_pause_state() = 'paused'").Scan(&paused))
		return paused
	})
	require.NoError(t, commit(t.Context(), s, like(3, 1)))
	end, err := s.LogEnd(t.Context())
	require.NoError(t, err)
	lag, err := r.Lag(t.Context())
	require.NoError(t, err)
	require.False(t, lag.Replayed.Reached(end))
	require.False(t, lag.CaughtUp)
	require.False(t, lag.Promoted)
	require.Positive(t, lag.Behind)
	check(2)
	_, err = standby.Exec(t.Context(), "select pg_wal_replay_resume()")
	require.NoError(t, err)
	caughtUp()
	check(3)

	pair.Primary.Kill(t)
	poll(t, "the lag says that the primary is away", func() bool {
		lag, err := r.Lag(t.Context())
		require.NoError(t, err)
		return !lag.CaughtUp
	})
	check(3)
	pair.Promote(t)
	lag, err = r.Lag(t.Context())
	require.NoError(t, err)
	require.True(t, lag.Promoted)
	require.True(t, lag.CaughtUp)
	require.Zero(t, lag.Behind)
	require.False(t, lag.Replayed.Reached(end), "that place was one of the timeline before")
	check(3)
}

// TestAReplicaOfTheOldTimelineIsNotClose: a former primary that kept writing has a higher WAL position, but none of
// the new primary's commits.
func TestAReplicaOfTheOldTimelineIsNotClose(t *testing.T) {
	t.Parallel()
	pair, s := openPair(t)
	require.NoError(t, commit(t.Context(), s, like(1, 1)))
	before, err := s.LogEnd(t.Context())
	require.NoError(t, err)
	pair.Promote(t)
	old := connect(t, pair.Primary.DSN("postgres"))
	for range 2 { // each begins another segment of 16 MB
		_, err := old.Exec(t.Context(), "select pg_logical_emit_message(false, 'likectl', 'lost'), pg_switch_wal()")
		require.NoError(t, err)
	}
	_, err = old.Exec(t.Context(), "copy (select) to program 'touch standby.signal'")
	require.NoError(t, err)
	pair.Primary.Kill(t)
	pair.Primary.Start(t)
	epochOf(t, s, like(2, 1))

	r, err := postgres.OpenReplica(t.Context(), config(pair.Primary.DSN("postgres")))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	registers := make([]likes.Register, 1)
	require.NoError(t, r.Registers(t.Context(), likes.Likes, 2, []likes.Item{{Type: 1, ID: 1}}, registers))
	require.False(t, registers[0].Liked)
	end, err := s.LogEnd(t.Context())
	require.NoError(t, err)
	lag, err := r.Lag(t.Context())
	require.NoError(t, err)
	require.False(t, lag.Promoted)
	require.Greater(t, lag.Replayed.Bytes, end.Bytes)
	require.Greater(t, end.Timeline, lag.Replayed.Timeline)
	require.False(t, lag.Replayed.Reached(end), "it has not what is liked on the new timeline")
	require.True(t, lag.Replayed.Reached(before))
}

// TestARefusedWriteDropsItsConnection: the server behind a name has become
// read-only, and the next connection may find another one.
func TestARefusedWriteDropsItsConnection(t *testing.T) {
	r := newRaw(t, containers.SharedPostgres(t))
	require.NoError(t, commit(t.Context(), r, like(1, 1)))
	set := func(value string) {
		require.NoError(t, r.Exec(t.Context(), "do $$ begin execute format('alter database %I set default_transaction_read_only = "+value+"', current_database()); end $$"))
	}
	set("on")
	postgres.CloseIdle(r.Store)
	for range 3 {
		err := commit(t.Context(), r, like(2, 1))
		require.ErrorIs(t, err, likes.ErrUnavailable)
		require.ErrorContains(t, err, "25006")
	}
	writable, err := pgx.Connect(t.Context(), r.dsn+"&default_transaction_read_only=off")
	require.NoError(t, err)
	defer func() { _ = writable.Close(context.Background()) }()
	_, err = writable.Exec(t.Context(), "do $$ begin execute format('alter database %I reset default_transaction_read_only', current_database()); end $$")
	require.NoError(t, err)
	require.NoError(t, commit(t.Context(), r, like(2, 1)), "the connection of the refused write was not used again")
}

// The first host falls silent under the only connection, and the second one takes writes.
func TestASilentHostIsWaitedForOnce(t *testing.T) {
	t.Parallel()
	server := containers.SharedPostgres(t)
	r := newRaw(t, server)
	first := containers.NewProxy(t, server.Addr())
	c := config(strings.Replace(r.dsn, server.Addr(), first.Addr()+","+server.Addr(), 1) + "&connect_timeout=3&application_name=moved")
	c.MaxConns, c.Writers = 1, 0
	s := openBy(t, c)
	first.BlackHole(t)
	hasty, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	require.Error(t, commit(hasty, s, like(1, 1)))
	began := time.Now()
	awaitCommit(t, s, like(1, 1))
	require.Less(t, time.Since(began), longtest.Pick(time.Minute, 12*time.Second), "the driver keeps a broken connection's place for 15 s")

	// The first host would answer now; a session through it would end with it.
	first.Clear(t)
	const sessions = " from pg_stat_activity where application_name = 'moved'"
	require.NoError(t, r.Exec(t.Context(), "select pg_terminate_backend(pid, 10000)"+sessions))
	session := func(item int64) int64 {
		awaitCommit(t, s, like(1, item))
		pid, err := r.Int(t.Context(), "select pid::bigint"+sessions+" order by backend_start desc limit 1")
		require.NoError(t, err)
		return pid
	}
	before := session(2)
	first.Down(t)
	require.Equal(t, before, session(3), "the host that was silent was dialled first again")
}
