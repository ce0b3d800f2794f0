package retry

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/likes"
)

// Hedge calls first. If that fails with ErrUnavailable or takes longer than the patience, it also calls second, and returns
// the earlier success. If neither succeeds, it returns the error of first.
//
// The first call is never cancelled, because that would cost a slow server its connection. It must limit its own time,
// and share no memory with the caller.
func Hedge[T any](ctx context.Context, patience time.Duration, first, second func(context.Context) (T, error)) (T, error) {
	needed, stop := context.WithCancel(ctx) // ends as soon as the second call is of no use
	defer stop()

	var value T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		value, err = first(context.WithoutCancel(ctx))
		if !errors.Is(err, likes.ErrUnavailable) {
			stop()
		}
	}()

	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(patience):
	}
	if needed.Err() == nil {
		if other, err := second(needed); err == nil {
			return other, nil
		}
	}

	// Only the first call can still give a result.
	select {
	case <-done:
		return value, err
	case <-ctx.Done():
		var none T
		return none, likes.Errorf(likes.ErrUnavailable, "no response in time: %w", ctx.Err())
	}
}
