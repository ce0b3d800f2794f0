package logtier

import (
	"context"
	"math/rand/v2"

	"likectl/pkg/near"
	"likectl/pkg/store"
	"likectl/tiers/internal/usersets"
)

// After each window, a lane notes the writes in their users' cached sets, and before each heartbeat it announces the
// published counts. Pending evictions and announcements are kept only
// in memory, so a fault or a takeover by another aggregator can lose them. In that case the partition's heartbeats carry
// a new [store.Beat.SetRun] value, which invalidates the sets of all users and the counts that instances keep.
// Reloading the sets costs one database read
// for each active user.

// maxUndropped limits how many evictions of user sets a lane keeps for a retry while the cache is down.
const maxUndropped = 1 << 16

// dropSets notes the writes in the cached sets. It evicts the sets for which that fails, or has failed earlier.
func (l *lane) dropSets(ctx context.Context, writes []store.Write) {
	if l.sets.Note(ctx, writes) != nil {
		l.undropped = usersets.AppendWriters(l.undropped, writes)
	}
	if l.sets.Drop(ctx, l.undropped) == nil {
		l.undropped = l.undropped[:0]
	}
	if len(l.undropped) > maxUndropped {
		l.endRun()
	}
}

// announce adds the published counts to the log of changed counts.
func (l *lane) announce(ctx context.Context) {
	if l.changes.Announce(ctx, near.Announcement(l.unannounced)) == nil {
		l.unannounced = l.unannounced[:0]
	} else if len(l.unannounced) > maxUndropped {
		l.endRun()
	}
}

// endRun gives up the pending evictions and announcements.
func (l *lane) endRun() {
	l.undropped, l.unannounced = nil, nil
	for _, s := range l.shares {
		s.setRun = 0
	}
}

// lateWriter is a database that writes a window's edges to a separate store after the commit, as at tier 4. After a
// crash, the edges may arrive much later.
type lateWriter interface{ Written(store.Share) bool }

// edgesStored reports whether the edges of a partition's last window can be read.
func (l *lane) edgesStored(s *share) bool {
	split, ok := l.setSource.(lateWriter)
	return !ok || split.Written(store.Share{Partition: s.partition, Epoch: s.epoch, Next: s.next})
}

// setRunOf returns the [store.Beat.SetRun] value for a partition's heartbeat. It returns 0 if a committed write may be
// missing from a user's cached set.
func (l *lane) setRunOf(s *share) int64 {
	if l.sets == nil || len(l.undropped)+len(l.unannounced) > 0 {
		return 0
	}
	if s.setRun == 0 && l.edgesStored(s) {
		s.setRun = rand.Int64() //nolint:gosec // the value need not be unpredictable
	}
	return s.setRun
}
