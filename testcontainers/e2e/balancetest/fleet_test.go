package balancetest_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}

// world is what instances of tier 1 share: a database and the secret of tokens.
type world struct {
	postgres *containers.Postgres
	likectl  fleet.Program
	args     []string
	tokens   *auth.Authority
}

func newWorld(t *testing.T, postgres *containers.Postgres) world {
	t.Helper()
	data := t.TempDir()
	likectl := fleet.Program{Bin: fleet.Build(t), Env: []string{"LIKECTL_POSTGRES_DSN=" + postgres.Database(t)}}
	tokens := fleet.SecretOf(t, data).Tokens(t)
	w := world{postgres: postgres, likectl: likectl, args: []string{"--tier", "1", "--data", data}, tokens: tokens}
	w.likectl.Run(t, "schema", "up", "--data", data)
	return w
}

func (w world) start(t *testing.T, repeats balancetest.Repeats) *balancetest.Fleet {
	t.Helper()
	return balancetest.Start(t, repeats, w.likectl, w.args...)
}

func (w world) token(t *testing.T, user likes.UserID, scope auth.Scope) string {
	t.Helper()
	token, err := w.tokens.Mint(user, scope, time.Hour)
	require.NoError(t, err)
	return token
}

// TestAnInstanceIsKilled: only requests that were in flight fail, and none that the load balancer may repeat. While
// one of three instances is down, the service is there.
func TestAnInstanceIsKilled(t *testing.T) {
	t.Parallel()
	for name, repeats := range map[string]balancetest.Repeats{"repeat": balancetest.Repeat, "no repeat": balancetest.NoRepeat} {
		t.Run(name, func(t *testing.T) {
			if repeats == balancetest.NoRepeat {
				longtest.Only(t, "outages1")
			}
			w := newWorld(t, containers.SharedPostgres(t))
			f := w.start(t, repeats)
			load := balancetest.StartLoad(t, f.URL, w.token(t, 1, auth.Service))
			load.Reach(300)
			require.Eventually(t, func() bool { // an instance that stands still has fewer for a while
				spread := f.Sessions(t)
				return 2*slices.Min(spread[:]) > slices.Max(spread[:])
			}, time.Minute, 100*time.Millisecond, "requests are spread")

			type kill struct{ begin, end, noticed time.Time }
			var kills []kill
			for _, s := range f.Servers {
				k := kill{begin: time.Now()}
				require.NoError(t, s.Kill())
				k.end = time.Now()
				require.NoError(t, f.Up(t.Context(), balancetest.Instances-1))
				k.noticed = time.Now()
				kills = append(kills, k)
				load.Reach(300) // with one away
				require.NoError(t, s.Start(t.Context()))
				require.NoError(t, f.Up(t.Context(), balancetest.Instances))
				load.Reach(100)
			}
			load.Stop()
			failed := load.Failed()
			for _, r := range failed {
				require.True(t, slices.ContainsFunc(kills, func(k kill) bool {
					last := k.end
					if strings.HasSuffix(r.Failure, "EOF") || strings.Contains(r.Failure, "the connection to the service broke") {
						last = k.noticed // one that was kept for another request may break under it until then
					}
					return r.Begin.Before(last) && r.End.After(k.begin)
				}), "not in flight at any kill: %+v", r)
				// On a connection that was used before, HAProxy closes instead of saying so.
				require.Regexp(t, `"error":"uncertain"|EOF$`, r.Failure, "%+v", r)
				if repeats == balancetest.Repeat {
					require.Equal(t, f.URL+"/v1/like", r.URL, "all others may be repeated")
				}
			}
			t.Logf("%s: %d requests, 3 kills, %d failed, availability %.4f %%; %d edges as acknowledged",
				name, len(load.Requests()), len(failed), 100*load.Availability(), load.RequireKept())
		})
	}
}

// TestRollingRestart loses no request, views included, although none is repeated.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	w := newWorld(t, containers.SharedPostgres(t))
	f := w.start(t, balancetest.NoRepeat)
	load := balancetest.StartLoad(t, f.URL, w.token(t, 1, auth.Service))
	load.Reach(300)
	require.NoError(t, f.Roll(t.Context()))
	load.Reach(300)
	load.Stop()
	require.Empty(t, load.Failed())
	for _, s := range f.Servers {
		log, err := s.Log()
		require.NoError(t, err)
		require.Contains(t, log, "every acknowledged write is committed")
	}
	t.Logf("%d requests during a rolling restart, none failed; %d edges as acknowledged", len(load.Requests()), load.RequireKept())
}

// TestNoInstanceIsReady: without the database the instances say themselves that nothing was applied; without instances
// the load balancer reports an uncertain outcome.
func TestNoInstanceIsReady(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "outages1")
	server := containers.StartPostgres(t)
	w := newWorld(t, server)
	f := w.start(t, balancetest.Repeat)
	server.Kill(t)
	require.NoError(t, f.Up(t.Context(), 0))
	like := `{"user_id":"1","item_id":"1","item_type":"post"}`
	a := ask(t, http.MethodPost, f.URL+"/v1/like", w.token(t, 1, auth.Service), like)
	require.Equal(t, http.StatusServiceUnavailable, a.Status)
	require.Contains(t, a.Body, `"error":"unavailable"`)
	for _, s := range f.Servers {
		require.NoError(t, s.Kill())
	}
	a = ask(t, http.MethodPost, f.URL+"/v1/like", w.token(t, 1, auth.Service), like)
	require.Equal(t, http.StatusServiceUnavailable, a.Status)
	require.Equal(t, "application/problem+json", a.Header.Get("Content-Type"))
	require.Contains(t, a.Body, `"error":"uncertain"`)
	server.Start(t)
}

// TestKillsBehindABalancer runs the crash suite through the load balancer. The balancer must not retry, or the history
// could not be checked exactly.
func TestKillsBehindABalancer(t *testing.T) {
	longtest.Only(t, "outages1")
	t.Parallel()
	server := containers.StartPostgres(t)
	w := newWorld(t, server)
	tiertest.Crash(t, tiertest.CrashTarget{
		Binary: w.likectl.Bin, Args: w.args, Env: w.likectl.Env, ServiceToken: w.token(t, 1, auth.Service),
		Servers: balancetest.Instances,
		Balance: func(tb testing.TB, servers []*fleet.Server) string {
			return balancetest.NewBalancer(tb, balancetest.NoRepeat, servers).URL
		},
		KillDB:  func(context.Context) error { server.Kill(t); return nil },
		StartDB: func(context.Context) error { server.Start(t); return nil },
		Quiesce: func(ctx context.Context, n int) error {
			return tiertest.NoSessions(ctx, server.DSN("postgres"), n)
		},
		Kills: 6, DBKills: 2, Between: 500,
	})
}
