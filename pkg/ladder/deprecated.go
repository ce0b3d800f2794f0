package ladder

import (
	"context"
	"time"
)

// Since returns when Up last changed.
//
// Deprecated: note the time when the result of [Backend.Up] changes.
func (b *Backend) Since() time.Time { return b.state.Load().since }

// Retry is like Do for an idempotent step. It retries according to the policy while the backend is up and the context
// is live, and returns the last error.
//
// Deprecated: call [Backend.Do] from a retry policy of your own.
func (b *Backend) Retry(ctx context.Context, step func(context.Context) error) error {
	again := func(err error) bool { return failed(err) && b.Up() }
	return b.cfg.Policy.Retry.Do(ctx, again, func(ctx context.Context) error { return b.Do(ctx, step) })
}
