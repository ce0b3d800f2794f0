package balancetest_test

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	containers "likectl/testcontainers"
	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/support/fleet"
)

// hasUnreadRequest reports whether an open connection to the server holds 256 bytes or more. Health checks are shorter.
func hasUnreadRequest(s *fleet.Server) bool {
	port := netip.MustParseAddrPort(strings.TrimPrefix(s.URL, "http://")).Port()
	sockets, _ := os.ReadFile("/proc/net/tcp")
	return regexp.MustCompile(fmt.Sprintf(`:%04X \S+ 01 \S+:00000[1-9A-F]`, port)).Match(sockets)
}

// A user gives up on a click that waits for a paused instance, and clicks again on another.
func TestProxiesPassOnThatAClickWasAbandoned(t *testing.T) {
	t.Parallel()
	w := newWorld(t, containers.SharedPostgres(t))
	paused, other := w.likectl.Serve(t, w.args...), w.likectl.Serve(t, w.args...)
	haproxy := balancetest.NewBalancer(t, balancetest.Repeat, []*fleet.Server{paused, paused, paused})
	nginx := balancetest.StartCache(t, haproxy.URL, balancetest.Minute)
	user := w.token(t, 7, auth.User)

	for item, c := range []struct {
		proxy, abandoned, later string
		want                    int
	}{
		{haproxy.URL, http.MethodPost, http.MethodDelete, 0},
		{nginx, http.MethodDelete, http.MethodPost, 1},
	} {
		body := fmt.Sprintf(`{"item_id":"%d","item_type":"post"}`, item+1)
		require.NoError(t, haproxy.Up(t.Context(), balancetest.Instances))
		require.NoError(t, paused.Pause())

		ctx, abandon := context.WithCancel(t.Context())
		go func() { _, _ = fleet.Client{Token: user}.Send(ctx, c.abandoned, c.proxy+"/v1/like", body) }()
		require.Eventually(t, func() bool { return hasUnreadRequest(paused) }, time.Minute, 5*time.Millisecond)
		abandon()
		require.Eventually(t, func() bool { return !hasUnreadRequest(paused) }, 9*time.Second, 5*time.Millisecond,
			"the connection must close before HAProxy's own timeout closes it")
		require.Equal(t, http.StatusOK, answered(t, c.later, other.URL+"/v1/like", user, body).Status)

		// A graceful stop ends the requests that the instance has found.
		require.NoError(t, paused.Signal(syscall.SIGCONT))
		require.NoError(t, paused.Ready(t.Context()))
		require.NoError(t, paused.Stop())
		require.Equal(t, c.want, answered(t, http.MethodGet, countURL(other.URL, item+1), user, "").likesOf(t), c.abandoned)
		require.NoError(t, paused.Start(t.Context()))
	}
}

// The paused instance keeps the connection open, as behind a platform that passes on no disconnect.
func TestAClickThatAPausedInstanceFindsLosesToALaterOne(t *testing.T) {
	t.Parallel()
	w := newWorld(t, containers.SharedPostgres(t))
	requireTheLastClickWins(t, w.likectl.Serve(t, w.args...), w.likectl.Serve(t, w.args...), w.token(t, 7, auth.User))
}

func TestTier3OrdersClicksByTheirArrival(t *testing.T) {
	w := newWorld3(t, fleet.Build(t), shared3(t))
	serve := func() *fleet.Server {
		return w.likectl.Serve(t, append([]string{"--data", w.data(t), "--roles", "api,aggregator"}, w.args...)...)
	}
	user, err := w.tokens.Mint(7, auth.User, time.Hour)
	require.NoError(t, err)
	requireTheLastClickWins(t, serve(), serve(), user)
}

func requireTheLastClickWins(t *testing.T, paused, other *fleet.Server, user string) {
	const body = `{"item_id":"1","item_type":"post"}`
	require.NoError(t, paused.Pause())
	late := make(chan fleet.Response)
	go func() {
		response, _ := fleet.Client{Token: user}.Send(t.Context(), http.MethodPost, paused.URL+"/v1/like", body)
		late <- response
	}()
	require.Eventually(t, func() bool { return hasUnreadRequest(paused) }, time.Minute, 5*time.Millisecond)

	<-time.After(500 * time.Millisecond) // only clicks that far apart have an order
	unlike := answered(t, http.MethodDelete, other.URL+"/v1/like", user, body)
	require.Less(t, unlike.Status, 300)
	require.NoError(t, paused.Signal(syscall.SIGCONT))

	// From tier 3 on, a write that skips its read cannot tell.
	like := <-late
	require.Regexp(t, `"status":"(superseded|accepted)"`, like.Body)
	require.NoError(t, paused.Stop())
	for began := time.Now(); time.Since(began) < 2*time.Second; { // longer than the log takes to be applied
		require.Zero(t, answered(t, http.MethodGet, countURL(other.URL, 1), user, "").likesOf(t))
	}
}
