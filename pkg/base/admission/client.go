package admission

import (
	"context"
	"fmt"

	"likectl/pkg/likes"
)

// ErrAbandoned is the error for a write that nobody waits for any more. It also matches [likes.ErrUnavailable].
var ErrAbandoned = likes.Errorf(likes.ErrUnavailable, "the client has stopped waiting for this write; nothing was applied")

// Client is the sender of a write.
type Client interface {
	// Gone reports whether the client has given up on the write, or may have. It must be safe for concurrent use.
	Gone() bool
}

// Abandoned returns [ErrAbandoned] if a write's request has ended. The write can then be left out, and needs no uncertain answer.
func Abandoned(ctx context.Context) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ErrAbandoned, context.Cause(ctx))
	}
	return nil
}
