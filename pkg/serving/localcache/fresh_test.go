package localcache_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
)

func TestFreshFor_AtMostWhatTheContractAllows(t *testing.T) {
	t.Parallel()
	for asked, want := range map[time.Duration]time.Duration{0: time.Second, 1: 1, time.Second: time.Second} {
		got, err := localcache.FreshFor(asked, time.Second)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, asked := range []time.Duration{-1, time.Second + 1} {
		_, err := localcache.FreshFor(asked, time.Second)
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
}
