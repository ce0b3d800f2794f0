package tier3

import (
	"context"
	"time"

	"likectl/pkg/base/killpoint"
	"likectl/pkg/store"
)

// heartbeatOf sends the partitions' heartbeats. A heartbeat tells readers that the cache has all of the partition's commits up to
// a given time.
//
// This process must have held the lease at that time, because it knows nothing about the commits of a later lease holder.
// So beat uses the start of the last successful commit or lease renewal. Beat.Applied needs no such limit, because
// applied records stay applied within an epoch.
func (l *lane) heartbeatOf(ctx context.Context) {
	if time.Since(l.beaten) < heartbeatEvery || !l.cacheBreaker.Up() {
		return
	}
	l.dropUnnoted(ctx)
	l.announce(ctx)
	if l.epoch == 0 || l.over {
		return
	}
	pendingSets := l.pendingSets()
	l.heartbeats = l.heartbeats[:0]
	for _, s := range l.leased {
		if b, due := l.heartbeat(s, pendingSets); due {
			l.heartbeats = append(l.heartbeats, b)
		}
	}
	if len(l.heartbeats) == 0 {
		return
	}
	killpoint.Here("before beat")
	l.beaten = time.Now()
	err := l.cacheBreaker.Do(ctx, func(ctx context.Context) error { return l.backs.Heartbeats.Heartbeat(ctx, l.heartbeats) })
	if err != nil {
		return
	}
	for _, b := range l.heartbeats {
		l.of[b.Partition].told = b.At
	}
}

// heartbeat returns a partition's heartbeat, and whether to send it. While writes to one of the cache's nodes are pending,
// it is partial, so that readers go on with their memory and with the other nodes' sets.
func (l *lane) heartbeat(s *partitionState, pendingSets store.SetSlots) (_ store.Heartbeat, due bool) {
	b := store.Heartbeat{Database: l.n, Partition: s.partition, At: s.asked, Epoch: l.epoch}
	if l.without.lease {
		b.At = l.now()
	}
	if !b.At.After(s.told) {
		return b, false
	}
	if l.edgesStored(s) {
		b.Applied = s.intake.applied()
	}
	b.SetRun = l.setRunOf(s)
	switch {
	case b.SetRun == 0:
		return b, len(s.left) == 0
	case len(s.left) > 0 || len(l.unnoted) > 0:
		b.Partial = true
		b.PendingSets = pendingSets
		return b, s.allAnnounced()
	case l.alone():
		b.Checkpoint = store.Checkpoint{At: b.At, Epoch: b.Epoch, SetRun: b.SetRun, Next: s.next}
	}
	return b, true
}

func (s *partitionState) allAnnounced() bool {
	for _, announced := range s.left {
		if !announced {
			return false
		}
	}
	return true
}
