package lifecycle_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/lifecycle"
	"likectl/testcontainers/support/bubbletest"
)

func TestAJobLogsItsFirstFailureAndItsRecovery(t *testing.T) {
	const (
		failed    = `level=WARN msg="not swept" job=sweep error=down`
		recovered = `level=INFO msg="a background job has recovered" job=sweep failures=`
	)
	down := errors.New("down")
	steps := []struct {
		result error
		logs   string
	}{
		{nil, ""},
		{lifecycle.ErrSkipped, ""},
		{down, failed},
		{lifecycle.ErrSkipped, ""},
		{down, ""},
		{nil, recovered + "2"},
		{nil, ""},
		{down, failed},
		{lifecycle.ErrDone, recovered + "1"},
	}
	var out strings.Builder
	job := lifecycle.Job{Name: "sweep", Warning: "not swept", Log: slog.New(slog.NewTextHandler(&out, nil))}
	for i, step := range steps {
		out.Reset()
		job.Report(t.Context(), step.result)
		_, afterTime, _ := strings.Cut(strings.TrimSpace(out.String()), " ")
		require.Equal(t, step.logs, afterTime, "step %d", i)
	}
}

func TestAShutdownIsNoFailureOfAJob(t *testing.T) {
	var out strings.Builder
	job := lifecycle.Job{Log: slog.New(slog.NewTextHandler(&out, nil)), Every: time.Hour, AtOnce: true}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	job.Run(ctx, func(ctx context.Context) error {
		stop()
		return ctx.Err()
	})
	require.Empty(t, out.String())
}

func TestAJobRepeatsUntilItIsDone(t *testing.T) {
	results := []error{errors.New("down"), nil, lifecycle.ErrDone}
	for atOnce, want := range map[bool][]float64{true: {0, 1, 2}, false: {1, 2, 3}} {
		bubbletest.Run(t, func(t *testing.T) {
			var out strings.Builder
			job := lifecycle.Job{Log: slog.New(slog.NewTextHandler(&out, nil)), Every: time.Second, AtOnce: atOnce}
			began := time.Now()
			var seconds []float64
			job.Run(t.Context(), func(context.Context) error {
				seconds = append(seconds, time.Since(began).Seconds())
				return results[len(seconds)-1]
			})
			require.Equal(t, want, seconds)
			require.Regexp(t, `^.*WARN.*\n.*recovered.*\n$`, out.String())
		})
	}
}
