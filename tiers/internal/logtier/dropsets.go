package logtier

import (
	"context"
	"math/rand/v2"

	"likectl/pkg/store"
	"likectl/tiers/internal/usersets"
)

// After each window, a lane evicts the cached sets of the users who wrote in that window. The database records which
// counters still need a cache update, but not which users. So if a partition may have missed an eviction, its
// heartbeats carry a new [store.Beat.SetRun], which invalidates all sets. That costs one read per active user, and
// happens only after a fault or a takeover.

// maxUndropped limits how many evictions of user sets a lane keeps for a retry while the cache is down.
const maxUndropped = 1 << 16

// dropSets evicts the cached sets of the users who made the writes. It also retries evictions that failed earlier.
func (l *lane) dropSets(ctx context.Context, writes []store.Write) {
	l.undropped = usersets.AppendWriters(l.undropped, writes)
	if l.sets.Drop(ctx, l.undropped) == nil {
		l.undropped = l.undropped[:0]
	} else if len(l.undropped) > maxUndropped {
		l.undropped = nil
		for _, s := range l.shares {
			s.setRun = 0
		}
	}
}

// lateWriter is a ledger that writes edges after their window's commit. After a crash, the delay can be long.
type lateWriter interface{ Written(store.Share) bool }

// setRunOf returns the SetRun for a partition's heartbeat. It returns 0 if a cached user set may lack a committed write.
func (l *lane) setRunOf(s *share) int64 {
	if l.sets == nil || len(l.undropped) > 0 {
		return 0
	}
	split, ok := l.setSource.(lateWriter)
	if s.setRun == 0 && (!ok || split.Written(store.Share{Partition: s.partition, Epoch: s.epoch, Next: s.next})) {
		s.setRun = rand.Int64() //nolint:gosec // needs no secrecy
	}
	return s.setRun
}
