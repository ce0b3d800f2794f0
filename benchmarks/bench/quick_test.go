package bench

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/result"
	"likectl/testcontainers/support/bubbletest"
)

func TestAQuickSearchEndsOnTime(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const budget, perRun = 30 * time.Second, 2 * time.Second
		for _, knee := range []float64{0, 1000, 9000} {
			search := Search{Precision: 0.001, Tried: func(*result.Run) {}}
			search.run = func(_ context.Context, c Config) (result.Run, error) {
				<-time.After(perRun) // virtual time
				r := result.Run{Wanted: c.Rate, Achieved: 10_000, Limited: c.Rate > knee}
				if r.Limited {
					r.Invalid = []string{"late"}
				}
				return r, nil
			}
			began := time.Now()
			found, err := FindQuickly(t.Context(), Config{}, search, began.Add(budget))
			require.NoError(t, err, "a late generator leads to a lower rate")
			require.LessOrEqual(t, time.Since(began), budget+perRun)
			require.InDelta(t, knee, found.Knee, knee/10)
			held, _ := result.Search{Runs: found.Runs}.Knee()
			require.Equal(t, knee > 0, held != nil, "the peak is no knee")
		}
	})
}
