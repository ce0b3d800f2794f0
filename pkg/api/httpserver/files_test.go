package httpserver

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConnsWithin_LeavesFilesForTheStore(t *testing.T) {
	require.Equal(t, 20_000, connsWithin(20_000, 1<<20))
	require.Equal(t, 20_000, connsWithin(20_000, 20_256))
	require.Equal(t, 19_744, connsWithin(20_000, 20_000))
	require.Equal(t, 128, connsWithin(20_000, 256))
	require.Equal(t, 3, connsWithin(3, 1024))
}
