package ids

import (
	"context"
)

// WithKnown returns a context in which [Format] finds these ids.
//
// Deprecated: use [Text.WithKnown].
func WithKnown(ctx context.Context, known *Known) context.Context {
	return Text{}.WithKnown(ctx, known)
}
