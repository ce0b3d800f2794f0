package failover_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/bubbletest"
	"likectl/tiers/internal/failover"
)

func TestMain(m *testing.M) { containers.Main(m) }

var post = likes.Item{Type: 1, ID: 1}

func configOf(dsn string) postgres.Config {
	return postgres.Config{DSN: dsn, MaxConns: 4, StatementTimeout: time.Minute}
}

func psql(t *testing.T, server *containers.Postgres, sql string) string {
	t.Helper()
	out, err := server.Exec(t.Context(), "psql", server.DSN("postgres"), "-Atc", sql)
	require.NoError(t, err)
	return strings.TrimSpace(out)
}

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	require.Eventually(t, holds, time.Minute, 20*time.Millisecond, what)
}

func openReplica(t *testing.T, dsn string) *postgres.Replica {
	t.Helper()
	server, err := postgres.OpenReplica(t.Context(), configOf(dsn))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	return server
}

// follow returns a replica that reads from a server, once the two polls have been compared.
func follow(t *testing.T, server *postgres.Replica, primary, replica failover.Poll) *failover.Replica {
	t.Helper()
	r := &failover.Replica{Server: server, Breaker: breaker.OrTrusted(nil)}
	r.Primary = primary
	r.Replica = replica
	r.MaxLag = time.Minute
	r.Counted = time.Now
	unproven := r.Refusal()
	var running sync.WaitGroup
	running.Go(func() { r.Run(t.Context()) })
	t.Cleanup(running.Wait)
	await(t, "a verdict", func() bool { return !errors.Is(r.Refusal(), unproven) })
	return r
}

// balance returns an address whose connections go to the given ones in turn.
func balance(t *testing.T, addrs ...string) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for n := 0; ; n++ {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := new(net.Dialer).DialContext(t.Context(), "tcp", addrs[n%len(addrs)])
			if err != nil {
				return
			}
			go relay(server, client)
			go relay(client, server)
		}
	}()
	return listener.Addr().String()
}

// levelOfPost reads as the visibility check does.
func levelOfPost(ctx context.Context, r *failover.Replica) (visibility.Level, error) {
	facts := make([]visibility.Facts, 1)
	err := r.Do(ctx, func(ctx context.Context) error { return r.Server.Facts(ctx, 7, []likes.Item{post}, facts) })
	return facts[0].Level, err
}

// readAll returns the error of each kind of read.
func readAll(ctx context.Context, r *failover.Replica) []error {
	_, facts := levelOfPost(ctx, r)
	_, likers := r.Likers(ctx, likes.Likes, post, 0, 10)
	_, page := r.Preload(ctx, store.PreloadQuery{Names: []int64{1}})
	counts := r.MixedCounts(ctx, []store.Key{{Counter: likes.Likes, Item: post}}, make([]store.CountRow, 1))
	edges := r.MixedRegisters(ctx, []likes.Edge{{Counter: likes.Likes, Item: post, User: 7}}, make([]likes.Register, 1))
	return []error{facts, likers, page, counts, edges}
}

func TestServersThatLackAPrivateItem(t *testing.T) {
	server := containers.StartHostPostgres(t)
	_, err := postgres.SchemaUp(t.Context(), server.DSN("postgres"))
	require.NoError(t, err)
	primary, err := postgres.Open(t.Context(), configOf(server.DSN("postgres")))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, primary.Close()) })
	paused := server.StartStandby(t).Standby
	psql(t, paused, "select pg_wal_replay_pause()")
	await(t, "the pause", func() bool { return psql(t, paused, "select pg_get_wal_replay_pause_state()") == "paused" })
	_, _, err = primary.PutItem(t.Context(), store.ItemChange{Item: post, Owner: new(likes.UserID(9)), Level: visibility.Private})
	require.NoError(t, err)

	// The polls of these replicas always reach a current server.
	readingFrom := func(t *testing.T, dsn string) *failover.Replica {
		return follow(t, openReplica(t, dsn), primary.Standing, primary.Standing)
	}
	requireRefused := func(t *testing.T, r *failover.Replica, reason string) {
		for _, err := range readAll(t.Context(), r) {
			require.ErrorIs(t, err, likes.ErrUnavailable)
			require.ErrorContains(t, err, reason)
		}
	}
	t.Run("a read moves on from a paused standby", func(t *testing.T) {
		both := balance(t, server.Addr(), paused.Addr())
		r := readingFrom(t, strings.Replace(paused.DSN("postgres"), paused.Addr(), both, 1))
		level, err := levelOfPost(t.Context(), r)
		require.NoError(t, err)
		require.Equal(t, visibility.Private, level)
		require.NoError(t, errors.Join(readAll(t.Context(), r)...))
	})
	t.Run("behind a pooler", func(t *testing.T) {
		pooled := func(p *containers.Postgres) *failover.Replica {
			return readingFrom(t, containers.StartPgBouncer(t, p.Addr(), 2).Through(t, p.DSN("postgres")))
		}
		require.NoError(t, errors.Join(readAll(t.Context(), pooled(server))...))
		requireRefused(t, pooled(paused), "trails")
	})
	t.Run("a role without the WAL functions", func(t *testing.T) {
		psql(t, server, "create role hosted login password 'likectl' in role pg_read_all_data; revoke execute on function pg_current_wal_lsn from public")
		hosted := openReplica(t, strings.Replace(server.DSN("postgres"), "postgres:likectl", "hosted:likectl", 1))
		_, err := hosted.Standing(t.Context())
		require.ErrorIs(t, err, errors.ErrUnsupported)
		r := follow(t, hosted, hosted.Standing, hosted.Standing)
		require.ErrorContains(t, r.Probe(t.Context()), "WAL functions")
	})
	t.Run("a copy that runs without recovery", func(t *testing.T) {
		_, err := paused.Exec(t.Context(), "bash", "-c", `rm "$PGDATA/standby.signal"`)
		require.NoError(t, err)
		paused.Kill(t)
		paused.Start(t)
		psql(t, paused, "select pg_switch_wal()") // its position is now ahead of the primary's
		copied := openReplica(t, paused.DSN("postgres"))
		requireRefused(t, follow(t, copied, primary.Standing, copied.Standing), "not in recovery")
	})
}

func TestRefusedWALFunctionsAreRarelyTriedAgain(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var calls atomic.Int64
		var granted atomic.Bool
		poll := func(context.Context) (postgres.Standing, error) {
			if granted.Load() {
				return postgres.Standing{Database: "a"}, nil
			}
			calls.Add(1)
			return postgres.Standing{}, errors.ErrUnsupported
		}
		f := &failover.Follower{Primary: poll, Replica: poll, MaxLag: time.Second, Counted: time.Now}
		go f.Run(t.Context())
		time.Sleep(time.Hour)
		require.Less(t, calls.Load(), int64(150))
		granted.Store(true)
		time.Sleep(2 * time.Minute)
		require.NoError(t, f.Refusal())
	})
}
