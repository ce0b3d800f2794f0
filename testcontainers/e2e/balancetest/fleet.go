package balancetest

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/porttest"
)

const (
	// Instances is how many servers configs/deploy/haproxy.cfg has.
	Instances = 3
	// StopDelay is the instances' stop_delay. HAProxy notices an unready instance within 1 s; the rest allows for
	// stalls.
	StopDelay = 6 * time.Second
	// patience is the timeout for an expected condition.
	patience = time.Minute
)

// Fleet is three instances behind a load balancer.
type Fleet struct {
	*Balancer
	// Servers are the instances, to be killed, stopped and started.
	Servers []*fleet.Server
}

// Start starts the instances, each with the arguments, and the load balancer. It returns once that sends to all.
func Start(tb testing.TB, repeats Repeats, likectl fleet.Program, args ...string) *Fleet {
	tb.Helper()
	likectl.Env = append([]string{
		"LIKECTL_STOP_DELAY=" + StopDelay.String(), "LIKECTL_LIMITS_TRUSTED_PROXIES=127.0.0.1",
		// Long timeouts turn a stall into a delay instead of a failure. The load balancer waits for 10 s.
		"LIKECTL_HTTP_REQUEST_TIMEOUT=9s", "LIKECTL_WRITE_TIMEOUT=9s", "LIKECTL_TALLY_TIMEOUT=9s", "LIKECTL_POSTGRES_STATEMENT_TIMEOUT=7s",
	}, likectl.Env...)
	f := &Fleet{}
	for range Instances {
		f.Servers = append(f.Servers, likectl.Serve(tb, args...))
	}
	f.Balancer = NewBalancer(tb, repeats, f.Servers)
	require.NoError(tb, f.Up(tb.Context(), Instances))
	return f
}

// Roll restarts one instance after the other as a deployment does, each once the load
// balancer sends to all again.
func (f *Fleet) Roll(ctx context.Context) error {
	for i, s := range f.Servers {
		if err := f.Up(ctx, Instances); err != nil {
			return err
		}
		if err := s.Stop(); err != nil {
			return fmt.Errorf("stop instance %d: %w", i+1, err)
		}
		if err := s.Start(ctx); err != nil {
			return fmt.Errorf("start instance %d: %w", i+1, err)
		}
	}
	return f.Up(ctx, Instances)
}

// Repeats says whether the load balancer sends a request again whose connection broke
// before an answer.
type Repeats bool

const (
	// Repeat retries reads and events with an id, as configs/deploy/haproxy.cfg does.
	Repeat Repeats = true
	// NoRepeat leaves that to the client, who is told "uncertain". Histories that are
	// judged exactly need it: a request is then carried out once at most.
	NoRepeat Repeats = false
)

// Balancer is a load balancer in front of instances.
type Balancer struct {
	// URL is the API's base URL.
	URL string
	// Container is the server itself.
	*containers.Container

	status string
}

// NewBalancer starts a load balancer in front of three instances.
func NewBalancer(tb testing.TB, repeats Repeats, servers []*fleet.Server) *Balancer {
	tb.Helper()
	require.Len(tb, servers, Instances)
	config := file(tb, "haproxy.cfg")
	b := &Balancer{status: porttest.MustAddr(tb)}
	config = replace(tb, config, "bind :8404", "bind "+b.status, 1)
	for i, s := range servers {
		config = replace(tb, config, fmt.Sprintf("likectl-%d:8080", i+1), host(tb, s.URL), 3)
	}
	if repeats == NoRepeat {
		config = replace(tb, config, "retry-on conn-failure empty-response", "retry-on conn-failure", 1)
	}
	b.Container = containers.StartHAProxy(tb, func(addr string) string { return replace(tb, config, "bind :8080", "bind "+addr, 1) })
	b.URL = "http://" + b.Addr()
	return b
}

// Up returns once exactly n instances are sent requests.
func (b *Balancer) Up(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		up, err := b.metric(ctx, `haproxy_backend_active_servers{proxy="likectl"}`)
		if err == nil && up == n {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until %d instances are up: %d are (%w)", n, up, err)
		case <-tick.C:
		}
	}
}

// Sessions returns how many requests each instance was sent so far.
func (b *Balancer) Sessions(tb testing.TB) [Instances]int {
	tb.Helper()
	var n [Instances]int
	for i := range n {
		v, err := b.metric(tb.Context(), fmt.Sprintf(`haproxy_server_sessions_total{proxy="likectl",server="likectl-%d"}`, i+1))
		require.NoError(tb, err, "the load balancer does not know server %d", i+1)
		n[i] = v
	}
	return n
}

func (b *Balancer) metric(ctx context.Context, name string) (int, error) {
	value, err := fleet.Metric(ctx, "http://"+b.status, name)
	return int(value), err
}

// Period is how long a cache keeps its copies during an outage, as the length of a prefix of the time in ISO 8601.
type Period int

const (
	// Second ends the copies soon.
	Second = Period(len("2006-01-02T15:04:05"))
	// Minute is the period of configs/deploy/nginx.conf.
	Minute = Period(len("2006-01-02T15:04"))
	// Year keeps the copies for a whole test.
	Year = Period(len("2006"))
)

// StartCache starts a cache in front of an API and returns its base URL.
func StartCache(tb testing.TB, upstream string, period Period) string {
	tb.Helper()
	config := replace(tb, file(tb, "nginx.conf"), "haproxy:8080", host(tb, upstream), 1)
	config = replace(tb, config, fmt.Sprintf(".{%d}", Minute), fmt.Sprintf(".{%d}", period), 1)
	c := containers.StartNginx(tb, func(addr string) string { return replace(tb, config, "listen 80 ", "listen "+addr+" ", 1) })
	return "http://" + c.Addr()
}

// file returns a file of configs/deploy.
func file(tb testing.TB, name string) string {
	tb.Helper()
	text, err := os.ReadFile(filepath.Join(fleet.Root(tb), "configs", "deploy", name))
	require.NoError(tb, err)
	return string(text)
}

// replace replaces a string that must occur exactly n times.
func replace(tb testing.TB, text, was, is string, n int) string {
	tb.Helper()
	require.Equal(tb, n, strings.Count(text, was), "%q in the configuration", was)
	return strings.ReplaceAll(text, was, is)
}

func host(tb testing.TB, base string) string {
	tb.Helper()
	u, err := url.Parse(base)
	require.NoError(tb, err)
	return u.Host
}
