package forecast_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/progress/forecast"
	"likectl/testcontainers/support/bubbletest"
)

const page = 2000

// run reads up to 1,000 pages at 20,000 rows a second, and returns the first refusal.
func run(s *forecast.Scan) error {
	for range 1000 {
		time.Sleep(100 * time.Millisecond)
		if err := s.Add(page); err != nil {
			return err
		}
	}
	return nil
}

func weekFor(rows int64) *forecast.Scan {
	s := &forecast.Scan{Limit: forecast.Limit{Time: 7 * 24 * time.Hour, Name: "the retention", Advice: "raise it"}}
	s.Expect(rows)
	return s
}

func TestAScanThatWouldOutlastItsLimitIsRefusedAtItsStart(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		began := time.Now()
		err := run(weekFor(13e9))
		require.ErrorIs(t, err, forecast.ErrTooSlow)
		require.EqualError(t, err, "it cannot finish in time: about 13000000000 rows would take about 7.5 days, and the retention is 7.0 days; raise it")
		require.Less(t, time.Since(began), 11*time.Second)
	})
}

func TestAScanThatFitsGoesOn(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s := weekFor(12e9)
		require.NoError(t, s.Add(0))
		require.NoError(t, run(s))
		require.Equal(t, "6.9 days", forecast.Text(s.Left()))

		require.NoError(t, run(weekFor(0)), "its size is unknown")
		unlimited := new(forecast.Scan)
		unlimited.Expect(1 << 62)
		require.NoError(t, run(unlimited))
		require.Positive(t, unlimited.Left())
	})
}

func TestASlowStartIsNoRate(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s := weekFor(1e8)
		for range 2 {
			time.Sleep(time.Minute)
			require.NoError(t, s.Add(1))
		}
		time.Sleep(time.Second)
		require.NoError(t, s.Add(page))
	})
}
