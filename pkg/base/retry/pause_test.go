package retry_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
)

func TestAPauseDoublesUpToItsLimit(t *testing.T) {
	pause := retry.Pause{Base: 3, Max: 20}
	for _, want := range []time.Duration{3, 6, 12, 20, 20} {
		require.Equal(t, want, pause.Next())
	}
	pause.Reset()
	require.Equal(t, pause.Base, pause.Next())
}
