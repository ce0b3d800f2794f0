package hostingtest

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/porttest"
)

func TestTheMetricsListenerHasOnlyMetricsAndHealth(t *testing.T) {
	t.Parallel()
	const item = 987654321987654321
	s, address := newSite(t), porttest.MustAddr(t)
	url := "http://" + address
	server := s.serve("--metrics-listen", address)
	s.like(server.URL, item)
	for _, path := range []string{"/metrics", "/healthz", "/readyz"} {
		s.until("^200 ", url+path, "")
		require.NotContains(t, s.ask(url+path, ""), "987654321987654321")
	}
	for _, path := range []string{"/", "/dashboard", "/debug/pprof/", "/admin/v1/hot", "/admin/v1/migrate", "/readyz/../admin/v1/hot", "/v1/count"} {
		require.Regexp(t, "^404 ", s.ask(url+path, ""), path)
	}
	require.NoError(t, server.Stop())

	s.serve("--metrics-listen", address, "--roles", "reconciler")
	s.until("likectl_tier 1", url+"/metrics", "")
	s.until("^200 ", url+"/readyz", "")
}

func TestKeepAliveEndsAtSIGTERM(t *testing.T) {
	t.Parallel()
	s := newSite(t, "LIKECTL_STOP_DELAY=5m")
	server := s.serve()
	s.until("^200 OK close=false", server.URL+"/v1/like", post(1))
	require.NoError(t, server.Signal(syscall.SIGTERM))
	s.awaitLog(server, "stopping")
	require.Contains(t, s.ask(server.URL+"/readyz", ""), "close=true")
	s.until("^200 OK close=true", server.URL+"/v1/like", post(2))
}

func TestVariablesAloneKeepLikesAndTokens(t *testing.T) {
	t.Parallel()
	address := porttest.MustAddr(t)
	_, port, _ := net.SplitHostPort(address)
	api := "http://" + address
	s := newSite(t, "PORT="+port, "DATABASE_URL="+containers.SharedPostgres(t).Database(t), "REDIS_URL=redis://"+containers.StartRedis(t).Addr(),
		"LIKECTL_TIER=2", "LIKECTL_LISTEN=127.0.0.1:0", "LIKECTL_ADMIN_LISTEN=127.0.0.1:0", `LIKECTL_COUNTERS={"heart":{"id":10,"kind":"set"}}`)
	s.run(0, "schema", "up", "--platform-env")
	for deploy := 1; deploy <= 2; deploy++ {
		likectl := s.likectl.With("LIKECTL_PLATFORM_ENV=true", "LIKECTL_DATA="+t.TempDir())
		server := likectl.Command(t.Context(), "serve")
		server.Stderr = t.Output()
		require.NoError(t, server.Start())
		s.like(api, deploy)
		s.awaitLikes(api, 1, 1)
		s.until(`"heart":0`, api+"/v1/count?item_type=post&item_id=1&counter_types=heart", "")
		require.NoError(t, server.Process.Signal(syscall.SIGTERM))
		require.NoError(t, server.Wait())
	}
}
