package fleet

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
)

const firstPause, longestPause = 5 * time.Millisecond, 100 * time.Millisecond

// Until repeats check until it succeeds. After the limit, or when ctx ends, it returns the last error.
func Until(ctx context.Context, limit time.Duration, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		err := check()
		if err == nil {
			return nil
		}
		if retry.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// Await requires that check succeeds within the limit. It runs check in the caller's goroutine, so check may also
// fail the test at once.
func Await(tb testing.TB, limit time.Duration, check func() error) {
	tb.Helper()
	require.NoError(tb, Until(tb.Context(), limit, check), "after waiting for %v", limit)
}
