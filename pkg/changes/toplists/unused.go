package toplists

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/changes"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

const checkUnusedEvery = 10 * time.Minute

// RemoveIfUnused deletes the stored lists once they have missed changes for good, because they would then be filled anew
// anyway. The daily counts stay. It runs on servers that have the change feed without the lists.
func RemoveIfUnused(ctx context.Context, f *changes.Feed) {
	job := lifecycle.Job{
		Name:    "unused top lists",
		Warning: "could not check for unused top lists, or delete them; this is retried",
		Log:     f.Log,
		Every:   checkUnusedEvery,
	}
	job.Run(ctx, func(ctx context.Context) error {
		lists, err := f.Databases[0].ReadRows(ctx, outbox.All(tables.TopLists), 1)
		if err != nil || len(lists) == 0 {
			return err
		}
		return changes.RunOnce(ctx, f, changes.TopJob, func(ctx context.Context, j *changes.Job[progress]) error {
			if j.State.Cursor != (changes.Cursor{}) {
				_, _, err := f.Scan(ctx, j.State.Cursor, 1, func(outbox.Entry, time.Time) bool { return false })
				if !errors.Is(err, changes.ErrExpired) {
					return err
				}
			}
			j.State = progress{}
			// TopLists goes last: while it has rows, an interrupted removal is retried.
			return j.Empty(ctx, tables.TopBuckets, tables.TopSums, tables.TopLists)
		})
	})
}
