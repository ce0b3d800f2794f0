package backup

import (
	"context"
	"time"

	"likectl/pkg/store/backlog"
)

// Await polls a backlog until it is empty. It fails if the backlog has not shrunk for the given duration.
//
// Deprecated: use [likectl/pkg/store/backlog.Await].
func Await(ctx context.Context, patience time.Duration, size func() (int64, error)) error {
	return backlog.Await(ctx, patience, size)
}
