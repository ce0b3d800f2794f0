package logtier

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReadsLingerWithinEachBound(t *testing.T) {
	after := func(calls int, appendTook time.Duration) time.Duration {
		var s Service
		s.appendTook.Store(int64(appendTook))
		return s.readLinger(calls)
	}
	require.Equal(t, 4*time.Millisecond, after(16, time.Second), "few calls")
	require.Equal(t, 8*time.Millisecond, after(1000, 2*time.Millisecond), "a quick log")
	require.Equal(t, 20*time.Millisecond, after(1000, time.Second))
}
