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

type clientKey struct{}

// WithClient returns a context that carries the client, for [Abandoned] to check. Use it if the client's disconnect does
// not cancel the context.
func WithClient(ctx context.Context, c Client) context.Context {
	return context.WithValue(ctx, clientKey{}, c)
}

// Abandoned returns [ErrAbandoned] if nobody waits for a write any more. Call it just before a like or an unlike is
// ordered: its user may have clicked again since, on another instance, and that later click must win.
func Abandoned(ctx context.Context) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ErrAbandoned, context.Cause(ctx))
	}
	if c, ok := ctx.Value(clientKey{}).(Client); ok && c.Gone() {
		return ErrAbandoned
	}
	return nil
}
