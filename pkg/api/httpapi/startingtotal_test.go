package httpapi

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

func TestAStaleStartingTotalMakesItsSumStale(t *testing.T) {
	now := time.Now()
	earlier := now.Add(-time.Minute)
	sum := likes.Count{N: 1, AsOf: now, Source: likes.FromCache}
	addStartingTotal(&sum, likes.Count{N: 40, AsOf: earlier, Source: likes.FromStale})
	require.Equal(t, likes.Count{N: 41, AsOf: earlier, Source: likes.FromStale}, sum)
}
