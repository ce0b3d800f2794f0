package tiers

import (
	"context"
	"time"

	"likectl/pkg/retry"
)

const pollSnapshotsEvery = 30 * time.Second

// OldestSnapshot returns the age of the oldest snapshot in any Postgres database, at the last poll.
func (t *Tier) OldestSnapshot() time.Duration { return time.Duration(t.oldestSnapshot.Load()) }

// watchSnapshots polls in the background, so that a database that hangs does not delay the metrics.
func (t *Tier) watchSnapshots(ctx context.Context) {
	t.opened.Go(ctx, "oldest snapshot", func(ctx context.Context) {
		for retry.Sleep(ctx, pollSnapshotsEvery) == nil {
			t.oldestSnapshot.Store(int64(t.pollSnapshots(ctx)))
		}
	})
}

func (t *Tier) pollSnapshots(ctx context.Context) (oldest time.Duration) {
	for n := range t.stores.Databases {
		server := t.stores.abilitiesOf(n).Server
		if server == nil {
			continue
		}
		age, _ := server.OldestSnapshot(ctx) // the circuit breaker reports a database that is down
		oldest = max(oldest, age)
	}
	return oldest
}
