package tier3

import (
	"context"
	"math/rand/v2"

	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
)

// After each window, a lane notes the writes in their users' cached sets, and before each heartbeat it announces the
// changed counts. If it has to give any of that up, the partition's heartbeats carry a new [store.Heartbeat.SetRun]. That
// invalidates the sets of all users and the counts that instances keep, and costs a database read for each.

// maxPending limits the evictions and the announcements that a lane keeps for a retry while the cache is down.
const maxPending = 1 << 16

// noteInSets notes the writes in the cached sets, and remembers the users for whom that fails.
func (l *lane) noteInSets(ctx context.Context, writes []store.Write) {
	failed, _ := l.sets.Note(ctx, writes)
	l.unnoted = append(l.unnoted, failed...)
	if len(l.unnoted) > maxPending {
		l.endRun()
	}
}

// dropUnnoted evicts the sets that lack a note.
func (l *lane) dropUnnoted(ctx context.Context) { l.unnoted, _ = l.sets.Drop(ctx, l.unnoted) }

func (l *lane) pendingSets() (slots store.SetSlots) {
	for _, user := range l.unnoted {
		slots.Add(l.backs.setSlot(user))
	}
	return slots
}

// announce adds the published counts to the log of changed counts.
func (l *lane) announce(ctx context.Context) {
	if l.changes.Announce(ctx, localcache.Announcement(l.unannounced)) == nil {
		l.unannounced = l.unannounced[:0]
	} else if len(l.unannounced) > maxPending {
		l.endRun()
	}
}

// endRun gives up the pending evictions and announcements.
func (l *lane) endRun() {
	l.unnoted, l.unannounced = nil, nil
	for _, s := range l.leased {
		s.setRun = 0
		s.handover = nil
	}
}

// lateWriter is a database that writes a window's edges to a separate store after the commit, as at tier 4. After a
// crash, the edges may arrive much later.
type lateWriter interface {
	Written(store.PartitionLease) bool
}

// edgesStored reports whether the edges of a partition's last window can be read.
func (l *lane) edgesStored(s *partitionState) bool {
	split, ok := l.setSource.(lateWriter)
	return !ok || split.Written(store.PartitionLease{Partition: s.partition, Epoch: s.epoch, Next: s.next})
}

// setRunOf returns the [store.Heartbeat.SetRun] value for a partition's heartbeat. It returns 0 if a committed write may be
// unannounced, or missing from the set of a user who is not in l.unnoted.
func (l *lane) setRunOf(s *partitionState) int64 {
	if l.sets == nil || len(l.unannounced) > 0 || s.handover != nil {
		return 0
	}
	if s.setRun == 0 && l.edgesStored(s) {
		s.setRun = rand.Int64() //nolint:gosec // the value need not be unpredictable
	}
	return s.setRun
}
