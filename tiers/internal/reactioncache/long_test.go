package reactioncache

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/simtest"
)

func post(id int) likes.Item { return likes.Item{Type: 1, ID: likes.ItemID(id)} }

func TestFingerprintsNeverChange(t *testing.T) {
	require.EqualValues(t, 0x1a4c79b9, fingerprint(post(1)))
	require.Equal(t, fingerprint(post(7)), fingerprint(simtest.Twin(post(7))), "the simulations force this collision")
}

func TestALongSetAnswersOnlyForOtherItems(t *testing.T) {
	marker := parse(string(appendKey([]byte(newMarker(5)), likes.Edge{Item: post(3)})))
	require.True(t, marker.isOf(5))
	require.False(t, marker.Answers(post(4)))

	set := parse(string(marker.withFingerprints([]likes.Item{post(2), post(1), post(2)})))
	require.True(t, set.isOf(5))
	require.True(t, set.Answers(post(4)))
	for _, item := range []likes.Item{post(1), post(2), post(3), simtest.Twin(post(1))} {
		require.False(t, set.Answers(item), item)
		require.Equal(t, item == post(3), set.Noted(item))
	}
}

// Releases up to 226aa07a take a negative size for a miss.
func TestALongSetHasANegativeSize(t *testing.T) {
	marker := newMarker(5)
	for _, set := range []Set{marker, marker.withFingerprints(nil), marker.withFingerprints([]likes.Item{post(1)})} {
		require.Equal(t, set, parse(string(set)))
		require.Negative(t, set.word(16))
	}
}

func TestADamagedEntryIsAMiss(t *testing.T) {
	for _, size := range []int64{math.MinInt64, -4, markerSize, 1, math.MaxInt64} {
		require.Empty(t, parse(string(appendHeader(nil, 5, 0, size))+"four"), size)
	}
}
