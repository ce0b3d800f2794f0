package journal

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestValuesOfOneSecondExpireOverAMinute(t *testing.T) {
	perSecond := map[time.Duration]int{}
	for read := time.Hour; read < time.Hour+time.Second; read += 100 * time.Microsecond {
		life := Expiry(read) - read
		require.True(t, life > MaxAge-time.Minute && life <= MaxAge, life)
		perSecond[life/time.Second]++
	}
	for _, n := range perSecond {
		require.Less(t, n, 2*10_000/60)
	}
}
