package importer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

func TestFutureRowsKeepTheirOrderAndLoseToLaterWrites(t *testing.T) {
	start, year := time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC), 365*24*time.Hour
	var last likes.Clock
	for _, ahead := range []time.Duration{-time.Minute, time.Second, 2 * time.Hour, 2*time.Hour + time.Second, year, 64 * year} {
		clock := clockBefore(start, start.Add(ahead))
		require.Greater(t, clock, last, ahead)
		require.Less(t, clock, likes.ClockAt(start, 0), ahead)
		last = clock
	}
}
