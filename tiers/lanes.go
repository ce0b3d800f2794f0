package tiers

import (
	"context"
	"time"

	"likectl/pkg/base/admission"
	"likectl/pkg/base/batch"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
)

// laneLimit returns the most lanes for likes in each database. SQLite runs one transaction at a time, so more than the
// fewest would only split its batches.
func (t *Tier) laneLimit() int {
	if t.stores.Engine != Postgres {
		return min(t.cfg.Lanes(), batch.FewestLanes)
	}
	return t.cfg.Lanes()
}

// newWidth returns a width for a database's lanes. They narrow while reads pile up, or the database has no further connection.
func (t *Tier) newWidth(database, limit int, step time.Duration) batch.Width {
	shared := t.stores.shared(database)
	return batch.NewTimedWidth(limit, step, func() bool {
		return t.Reads.PileUp() || t.slowReadsElsewhere.Load() || shared != nil && shared.LacksConnections()
	})
}

// newWriteWidth returns the width of a database's transactions, which [Tier.Lanes] reports.
func (t *Tier) newWriteWidth(database int, step time.Duration) batch.Width {
	width := t.newWidth(database, t.laneLimit(), step)
	t.widths = append(t.widths, width)
	return width
}

// Lanes returns how many lanes likes may use now, in the database with the most. It is 0 if the process commits none.
func (t *Tier) Lanes() (most int) {
	if t.cfg.Needs().Log && t.Behind == nil {
		return 0
	}
	for _, width := range t.widths {
		most = max(most, width.Lanes())
	}
	return most
}

// shareSlowReads tells the aggregators, through Redis, while this instance's reads pile up. They may run in processes
// without reads, and would otherwise fill the disks' queues. Errors are ignored, since the cache's breaker reports an outage.
func (t *Tier) shareSlowReads(ctx context.Context) {
	const every = admission.GiveWayFor / 4
	cache := t.stores.Cache
	for retry.Sleep(ctx, every) == nil {
		if t.cache.Up() && t.Reads.PileUp() {
			_ = cache.NoteSlowReads(ctx, admission.GiveWayFor)
		}

		slow := false
		if t.cache.Up() && t.cfg.Has(config.RoleAggregator) && (t.slowReadsElsewhere.Load() || t.Lanes() > batch.FewestLanes) {
			slow, _ = cache.HasSlowReads(ctx)
		}
		t.slowReadsElsewhere.Store(slow)
	}
}
