package containers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

// live and sharing are globals, because TestMain and the tests of a package have nothing else in common.
var (
	live    registry
	sharing shares
)

// registry knows every container of this process.
type registry struct {
	mu  sync.Mutex
	all map[*Container]bool
}

// shares holds one server per type. Its lock is held while one starts: parallel tests wait for the first.
type shares struct {
	mu      sync.Mutex
	main    bool // Main runs, so shared servers will be removed
	servers map[string]server
}

func (r *registry) add(c *Container) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = make(map[*Container]bool)
	}
	r.all[c] = true
}

func (r *registry) drop(c *Container) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.all, c)
}

// removeAll removes every container that is still there. If the tests have passed, those of
// the run's pool are left to the next package.
func (r *registry) removeAll(passed bool) error {
	r.mu.Lock()
	left := make([]*Container, 0, len(r.all))
	for c := range r.all {
		left = append(left, c)
	}
	r.mu.Unlock()
	errs := make([]error, 0, len(left))
	for _, c := range left {
		if passed && c.slot != nil {
			errs = append(errs, c.handOver())
			continue
		}
		errs = append(errs, c.remove())
	}
	return errors.Join(errs...)
}

// Main is the TestMain of a package that uses shared servers: it runs the tests, removes the servers (also on an
// interrupt), and then fails the package when goroutines are left.
func Main(m *testing.M, leakOptions ...goleak.Option) {
	leakOptions = append(leakOptions,
		// Ignore fasthttp's Date header clock, which never stops, and its worker cleaner, which stops up to a second
		// late.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"),
		// gocql answers a new keyspace by polling for schema agreement. If its session closes meanwhile, it polls for a minute.
		goleak.IgnoreAnyFunction("github.com/gocql/gocql.(*Session).handleSchemaEvent"),
		// Toxiproxy can leave a goroutine blocked when a connection closes while a fault is being added.
		goleak.IgnoreAnyFunction("github.com/Shopify/toxiproxy/v2/toxics.(*ToxicStub).Run"))
	if os.Getenv(poolVariable) != "" {
		// testcontainers closes its connection to Docker only with the container, which is handed on.
		leakOptions = append(leakOptions,
			goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
			goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
	}

	code := Tests{m}.Run()
	if code == 0 {
		if err := goleak.Find(leakOptions...); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// Tests lets a package share servers although another library provides its TestMain.
type Tests struct{ M *testing.M }

// Run runs the tests, removes the servers, and returns the exit code.
func (t Tests) Run() int {
	sharing.mu.Lock()
	sharing.main = true
	sharing.mu.Unlock()

	interrupt := make(chan os.Signal, 1)
	signal.Notify(interrupt, os.Interrupt, syscall.SIGTERM)
	done := make(chan int, 1)
	go func() { done <- t.M.Run() }()
	code := 130
	select {
	case code = <-done:
	case <-interrupt:
	}
	signal.Stop(interrupt)

	if err := live.removeAll(code == 0); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return max(code, 1)
	}
	return code
}

// server is what every backend type embeds.
type server interface{ base() *Container }

func (c *Container) base() *Container { return c }

// start opens a server for this test alone.
func start[T server](tb testing.TB, open func(context.Context) (T, error)) T {
	tb.Helper()
	NeedsDocker(tb)
	s, err := open(tb.Context())
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, s.base().remove()) })
	return s
}

// share returns the package's server of a kind; the first test that asks takes it from the
// run's pool, or starts it.
func share[T server](tb testing.TB, k kind[T]) T {
	tb.Helper()
	NeedsDocker(tb)
	sharing.mu.Lock()
	defer sharing.mu.Unlock()
	require.True(tb, sharing.main, "a shared server needs TestMain to call containers.Main, which removes it")
	if known, ok := sharing.servers[k.name].(T); ok {
		return known
	}
	open := k.open
	if pool := os.Getenv(poolVariable); pool != "" {
		open = func(ctx context.Context) (T, error) { return k.lease(ctx, pool) }
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*startPatience)
	defer cancel()
	s, err := open(ctx)
	require.NoError(tb, err)
	s.base().shared = true
	if sharing.servers == nil {
		sharing.servers = make(map[string]server)
	}
	sharing.servers[k.name] = s
	return s
}
