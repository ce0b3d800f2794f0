package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"likectl/pkg/base/retry"
)

// Unapplied returns how many of a partition's records lie at or after the offset next. Expired records do not count,
// because nothing will ever apply them.
func Unapplied(log LogBounds, next int64) int64 { return max(0, log.End-max(log.First, next)) }

// ErrStalled means that a backlog has stopped shrinking.
var ErrStalled = errors.New("nothing applies them")

// Forever is the patience of a caller that never gives up, or decides by itself when to.
const Forever time.Duration = math.MaxInt64

// AwaitBacklog polls a backlog until it is empty. It returns ErrStalled if the backlog has not shrunk for the given duration.
func AwaitBacklog(ctx context.Context, patience time.Duration, size func() (int64, error)) error {
	least, since := int64(math.MaxInt64), time.Now()
	pause := retry.Pause{Base: 2 * time.Millisecond, Max: 50 * time.Millisecond}
	for {
		left, err := size()
		if err != nil || left == 0 {
			return err
		}
		if left < least {
			least, since = left, time.Now()
		}
		if time.Since(since) >= patience {
			return fmt.Errorf("%d of them, and %w", left, ErrStalled)
		}
		if err := retry.Sleep(ctx, pause.Next()); err != nil {
			return err
		}
	}
}
