package tier3

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// A partition's notes and announcements may be missing after a takeover, or after a window whose outcome was unknown. A new
// SetRun would then empty the caches of all instances. So the lane reads the log from the partition's last checkpoint,
// repeats them, and goes on with the checkpoint's SetRun. Neither has a state, so repeating them does no harm.

const (
	// A checkpoint is used up to this age, and up to so many records behind.
	maxCheckpointAge, maxRepeated = 30 * time.Second, 16_384
	// repeatTimeout limits the reading of those records. It outlasts the election of a partition's leader.
	repeatTimeout = 15 * time.Second
)

// handover is the state of a partition that tries to continue a SetRun.
type handover struct {
	setRun int64
	// missed is nil until a checkpoint is found. It then receives the operations since, or is closed if they cannot be read.
	missed chan []likes.Mutation
}

// doubtRun withholds the partition's SetRun until its handover has ended.
func (s *partitionState) doubtRun() {
	s.setRun = 0
	s.handover = new(handover)
}

func (s *partitionState) needsCheckpoint() bool { return s.handover != nil && s.handover.missed == nil }

// continueRuns takes each handover as far as it can without waiting. One that fails leaves no SetRun, so a new one is drawn.
func (l *lane) continueRuns(ctx context.Context) {
	if l.sets == nil || l.epoch == 0 || l.over || !l.cacheBreaker.Up() {
		return
	}
	if slices.ContainsFunc(l.leased, (*partitionState).needsCheckpoint) {
		l.beginHandovers(ctx)
	}
	for _, s := range l.leased {
		// A note must follow its edge into the edge store, or a reader could cache the old state after it.
		if s.handover != nil && l.edgesStored(s) {
			l.endHandover(ctx, s)
		}
	}
}

func (l *lane) beginHandovers(ctx context.Context) {
	now := l.now()
	if now.IsZero() {
		return
	}
	var heartbeats []store.Heartbeat
	err := l.cacheBreaker.Do(ctx, func(ctx context.Context) (err error) {
		heartbeats, err = l.backs.Heartbeats.Heartbeats(ctx)
		return err
	})
	if err != nil || !l.hasOwnHeartbeats(heartbeats, now) {
		return
	}
	for _, s := range l.leased {
		if !s.needsCheckpoint() {
			continue
		}
		c := lastCheckpoint(heartbeats, l.n, s.partition)
		if l.canContinue(s, c, now) {
			l.readMissed(ctx, s, c)
		} else {
			s.handover = nil
		}
	}
}

// hasOwnHeartbeats reports whether a read has reached the node with this database's heartbeats. One that is slow is left out,
// which must not look like missing checkpoints. An empty node gets the heartbeats that the lane sends meanwhile.
func (l *lane) hasOwnHeartbeats(heartbeats []store.Heartbeat, now time.Time) bool {
	return slices.ContainsFunc(heartbeats, func(b store.Heartbeat) bool {
		return b.Database == l.n && now.Sub(b.At) < maxCheckpointAge
	})
}

func lastCheckpoint(heartbeats []store.Heartbeat, database, partition int) (last store.Checkpoint) {
	for i := range heartbeats {
		b := &heartbeats[i]
		if b.Database == database && b.Partition == partition && b.Checkpoint.At.After(last.At) {
			last = b.Checkpoint
		}
	}
	return last
}

func (l *lane) canContinue(s *partitionState, c store.Checkpoint, now time.Time) bool {
	records := s.next - c.Next
	recent := now.Sub(c.At).Abs() < maxCheckpointAge && records >= 0 && records <= maxRepeated
	return recent && c.Epoch == l.epoch && l.alone()
}

// alone reports whether no other tier or topic has the same edges. If one does, the log does not name all their writes.
func (p *applier) alone() bool { return p.backs.Migrating == nil || !p.backs.Migrating() }

// readMissed reads a partition from the checkpoint to its applied offset, in the background.
func (l *lane) readMissed(ctx context.Context, s *partitionState, c store.Checkpoint) {
	missed := make(chan []likes.Mutation, 1)
	s.handover = &handover{setRun: c.SetRun, missed: missed}
	to := s.next
	if c.Next == to {
		missed <- nil
		return
	}
	l.readers.Go(func() {
		defer wake(l.ready)
		defer close(missed)
		ctx, cancel := context.WithTimeout(ctx, repeatTimeout)
		defer cancel()
		for wait := newPause(); ctx.Err() == nil; {
			ms, complete := l.operations(ctx, &s.owned.home, s.partition, c.Next, to)
			if complete {
				missed <- ms
				return
			}
			_ = retry.Sleep(ctx, wait.Next())
		}
	})
}

// operations returns the operations of some slots in a half-open range of offsets.
func (p *applier) operations(ctx context.Context, of *shard.Set, partition int, from, to int64) (ms []likes.Mutation, complete bool) {
	err := p.each(ctx, partition, from, to, func(r *store.Record) {
		complete = r.Offset == to-1
		if e, mine, _ := p.decode(of, partition, r); mine {
			ms = append(ms, e.Mutation)
		}
	})
	return ms, complete && err == nil
}

func (l *lane) endHandover(ctx context.Context, s *partitionState) {
	h := s.handover
	select {
	case ms, read := <-h.missed:
		s.handover = nil
		if read {
			s.setRun = h.setRun
			l.repeat(ctx, ms)
		}
	default:
	}
}

// repeat notes and announces operations that are already applied.
func (l *lane) repeat(ctx context.Context, ms []likes.Mutation) {
	var writes []store.Write
	for _, m := range ms {
		l.unannounced = append(l.unannounced, localcache.Change{Key: store.KeyOf(m.Edge)})
		if m.Op != likes.Add {
			writes = append(writes, store.Write{Edge: m.Edge})
		}
	}
	l.noteInSets(ctx, writes)
}
