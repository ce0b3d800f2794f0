package migrate

import (
	"context"

	"likectl/migrate/internal/ranges"
)

// Pace adds n finished rows to the progress. It then sleeps as long as the rate limit requires. It also blocks while the
// migration is paused.
//
// Deprecated: use [Job.Runner], which paces its work.
func (j *Job) Pace(ctx context.Context, n int) error { return j.pace(ctx, n, n) }

// Found adds one difference to the results.
//
// Deprecated: use [Job.Compare], which records the differences.
func (v *Verification) Found(repaired bool, format string, args ...any) {
	var t ranges.Totals
	t.Found(repaired, format, args...)
	v.add(t)
}
