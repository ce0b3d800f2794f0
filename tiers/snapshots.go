package tiers

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/base/lifecycle"
)

const pollSnapshotsEvery = 30 * time.Second

// OldestSnapshot returns the age of the oldest snapshot in any Postgres database, at the last poll.
func (t *Tier) OldestSnapshot() time.Duration { return time.Duration(t.oldestSnapshot.Load()) }

// watchSnapshots polls in the background, so that a database that hangs does not delay the metrics.
func (t *Tier) watchSnapshots(ctx context.Context) {
	job := lifecycle.Job{
		Name:    "oldest snapshot",
		Warning: "likectl_oldest_snapshot_seconds leaves out a database that cannot be read",
		Log:     t.log,
		Every:   pollSnapshotsEvery,
	}
	t.opened.Go(ctx, job.Name, func(ctx context.Context) { job.Run(ctx, t.pollSnapshots) })
}

func (t *Tier) pollSnapshots(ctx context.Context) (failed error) {
	var oldest time.Duration
	for n := range t.stores.Databases {
		server := t.stores.shared(n)
		if server == nil {
			continue
		}
		age, err := server.OldestSnapshot(ctx)
		failed = errors.Join(failed, err)
		oldest = max(oldest, age)
	}
	t.oldestSnapshot.Store(int64(oldest))
	return failed
}
