package journal

import (
	"context"
	"log/slog"
	"time"
)

// Poll reads the journal once.
//
// Deprecated: use [Follower.PollAll].
func (f *Follower) Poll(ctx context.Context, read Reader) error {
	return f.poll(ctx, []Reader{read}, 0)
}

// Follow polls the journal until the context ends. It polls often enough to confirm cached values before they reach maxAge.
//
// Deprecated: use [Follower.FollowAll].
func (f *Follower) Follow(ctx context.Context, read Reader, maxAge time.Duration, log *slog.Logger) {
	f.FollowAll(ctx, []Reader{read}, maxAge, log)
}
