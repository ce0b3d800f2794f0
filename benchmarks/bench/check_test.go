package bench

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/load"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
)

// recounter is an [Admin] that only recounts.
type recounter func(reconcile.Config) (reconcile.Summary, error)

func (recounter) Apply(_ context.Context, ms []likes.Mutation) []likes.Result {
	return make([]likes.Result, len(ms))
}

func (recounter) Barrier(context.Context) error { return nil }

func (f recounter) Reconcile(_ context.Context, c reconcile.Config, _ func(int64, int64), _ func(reconcile.Found) error) (reconcile.Summary, error) {
	return f(c)
}

// shortRun returns a run of first likes against a server that accepts them all.
func shortRun(t *testing.T, admin recounter) Config {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"user_liked":true}`)
	}))
	t.Cleanup(server.Close)
	address, err := url.Parse(server.URL)
	require.NoError(t, err)
	mix, err := workload.Named("cold")
	require.NoError(t, err)
	return Config{
		URL: address, Admin: admin, Mix: mix, ItemNumber: 1, Population: workload.Population{Users: 10, Items: 2500},
		Rate: 200, Connections: 1, Duration: 50 * time.Millisecond, Timeout: time.Minute,
	}
}

func TestTheResultComesBeforeTheCheckOfItsOwnItems(t *testing.T) {
	measured := false
	c := shortRun(t, func(c reconcile.Config) (reconcile.Summary, error) {
		require.True(t, measured)
		require.True(t, c.DryRun)
		require.NotEmpty(t, c.Keys, "no keys mean the whole store")
		require.NoError(t, c.Validate())
		return reconcile.Summary{Checked: int64(len(c.Keys)), Drifted: 1}, nil
	})
	c.Preload = 25_000
	c.Measured = func(*result.Run) { measured = true }
	r, err := Run(t.Context(), c)
	require.NoError(t, err)
	require.Equal(t, &result.Check{Counters: 2500, Different: 3}, r.Check)
	require.Equal(t, "wrong counts", r.Outcome())
}

func TestAnInterruptKeepsWhatWasMeasured(t *testing.T) {
	c := shortRun(t, func(reconcile.Config) (reconcile.Summary, error) { return reconcile.Summary{}, context.Canceled })
	r, err := Run(t.Context(), c)
	require.ErrorIs(t, err, context.Canceled)
	require.Positive(t, r.Achieved)
	require.Nil(t, r.Check)

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	c.Duration = time.Hour
	c.Tick = func(in load.Interval) {
		if in.OK > 0 {
			interrupt()
		}
	}
	r, err = Run(ctx, c)
	require.ErrorIs(t, err, context.Canceled)
	require.Positive(t, r.Achieved)
	require.Zero(t, r.Failed())
	require.Equal(t, "interrupted", r.Outcome())
}
