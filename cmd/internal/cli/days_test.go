package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDays(t *testing.T) {
	var d Days
	for text, want := range map[string]time.Duration{"30d": 720 * time.Hour, "12h": 12 * time.Hour, "0d": 0, "36h30m": 36*time.Hour + 30*time.Minute} {
		require.NoError(t, d.Set(text))
		require.Equal(t, Days(want), d)
		again := d
		require.NoError(t, d.Set(d.String()))
		require.Equal(t, again, d)
	}
	for _, text := range []string{"", "d", "-1d", "x", "30", "999999999d"} {
		require.Error(t, d.Set(text), text)
	}
}
