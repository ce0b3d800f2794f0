package tier3

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// The staleness of a count depends on two things: when the count was read from the database or cached, and how far the
// database had applied the log by then. Aggregators report their progress through the log in heartbeats. Without
// heartbeats, an instance polls the log's end offsets itself. Once the database has applied the log up to those offsets,
// its counts include every write that was acknowledged before the poll.

// unsyncedClockError is the assumed error of an unsynchronized clock.
const unsyncedClockError = time.Minute

// passed returns the current time minus the clock's maximum error, in Unix microseconds. That time is certainly past.
func (s *Service) passed() int64 {
	e, known := s.Clock.Bound()
	if !known {
		e = unsyncedClockError
	}
	return s.Clock.Time().Add(-e).UnixMicro()
}

// latest returns the latest that the current time can be.
func (s *Service) latest() time.Time {
	e, _ := s.Clock.Bound()
	return s.Clock.Time().Add(e)
}

// bound returns the oldest AsOf time that a count may have without being flagged as stale.
func (s *Service) bound() int64 { return s.latest().Add(-s.contract.CountStaleness).UnixMicro() }

// freshness holds the information that bounds the staleness of a read. It is captured before the read.
type freshness struct {
	// at is when the database was read, or the time up to which the cache was
	// current.
	at      int64
	applied *progress
}

// databaseFreshness captures the freshness bound for a database read. Call it before the read.
func (s *Service) databaseFreshness(database, group int) freshness {
	return freshness{s.inBothLogs(s.passed()), s.furthest(database, group, s.heartbeats[database].polled)}
}

// Applied returns a time up to which all partitions are applied to all databases. It is zero if that is unknown.
func (s *Service) Applied() time.Time {
	if t := s.trust.Load(); t != nil && t.all.applied > 0 {
		return time.UnixMicro(t.all.applied).UTC()
	}
	return time.Time{}
}

// inBothLogs limits a time, in Unix microseconds, to the progress of [Backends.OtherLog].
func (s *Service) inBothLogs(at int64) int64 {
	if s.OtherLog != nil {
		if applied, ok := s.OtherLog(); ok {
			return min(at, max(applied.UnixMicro(), 0))
		}
	}
	return at
}

// furthest returns a group's progress from the heartbeats or from the given polls, whichever is further.
func (s *Service) furthest(database, group int, polled []atomic.Pointer[progress]) *progress {
	applied, p := s.progressOf(database, group), s.slowest(polled, group)
	if p != nil && p.after(applied) {
		return p
	}
	return applied
}

// edgeLag returns how far the stored edges of a group of partitions may be behind the log. It is decades if that is unknown.
func (s *Service) edgeLag(database, group int) time.Duration {
	asOf := int64(0)
	if p := s.furthest(database, group, s.heartbeats[database].polledEdges); p != nil && int64(p.epoch) >= s.heartbeats[database].epoch.Load() {
		asOf = s.inBothLogs(p.at)
	}
	return s.latest().Sub(time.UnixMicro(asOf))
}

// cacheFreshness is like databaseFreshness, but for a read from the cache.
func (s *Service) cacheFreshness(database, group int) freshness {
	return freshness{s.told(database, group).UnixMicro(), s.slowest(s.heartbeats[database].published, group)}
}

// asOf returns a time such that the count v includes every record acknowledged before that time. It returns 0 if no such
// time is known.
func (s *Service) asOf(before freshness, group int, v store.CacheValue) (at int64) {
	if s.Stripes == 0 {
		at = s.ends.before(group, v.Version)
	}
	if p := before.applied; p != nil && p.epoch == v.Epoch {
		at = max(at, p.at)
	}
	return min(at, before.at)
}

// maxEnds is how many polls of the log's end offsets are kept. The polls must span more time than the contract allows a
// count to be stale.
const maxEnds = 16

// ends holds the partitions' end offsets from recent polls, newest first.
type ends struct{ looks atomic.Pointer[[]endsAt] }

// endsAt holds the partitions' end offsets, read after a known time.
type endsAt struct {
	at  int64
	end []int64
}

// add stores the end offsets from one poll of the log. Only one goroutine may call it.
func (e *ends) add(at int64, bounds []store.LogBounds) {
	look := endsAt{at, make([]int64, len(bounds))}
	for p, b := range bounds {
		look.end[p] = b.End
	}
	looks := []endsAt{look}
	if was := e.looks.Load(); was != nil {
		looks = append(looks, (*was)[:min(len(*was), maxEnds-1)]...)
	}
	e.looks.Store(&looks)
}

// before returns the time of the newest poll in which the partition's end was at or below offset. It returns 0 if there
// was no such poll.
func (e *ends) before(partition int, offset int64) int64 {
	looks := e.looks.Load()
	if looks == nil {
		return 0
	}
	for i := range *looks {
		if l := &(*looks)[i]; l.end[partition] <= offset {
			return l.at
		}
	}
	return 0
}

// date stores the progress that the partitions' offsets prove.
func (e *ends) date(into []atomic.Pointer[progress], epoch likes.Epoch, next []int64) {
	for p, offset := range next {
		if at := e.before(p, offset); at > 0 {
			into[p].Store(&progress{epoch, at})
		}
	}
}

// watchLog polls the log's end offsets while heartbeats are missing, until the
// context ends.
func (s *Service) watchLog(ctx context.Context) {
	timer := time.NewTimer(s.timing.watchEvery)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		if late := s.lateDatabases(); len(late) > 0 && s.LogBreaker.Up() {
			s.pollLogEnds(ctx)
			s.pollProgress(ctx, late)
		}
		timer.Reset(s.timing.watchEvery)
	}
}

// pollLogEnds reads and stores the log's end offsets. If the read fails, the staleness of counts is computed from earlier
// polls.
func (s *Service) pollLogEnds(ctx context.Context) {
	if _, sure := s.Clock.Bound(); !sure {
		return
	}
	var bounds []store.LogBounds
	at := s.passed()
	err := s.LogBreaker.Do(ctx, func(ctx context.Context) (err error) {
		bounds, err = s.reachableBounds(ctx)
		return err
	})
	if err == nil && len(bounds) == s.parts {
		s.ends.add(at, bounds)
	}
}

// pollProgress asks some databases how far they have applied the log.
func (s *Service) pollProgress(ctx context.Context, databases []int) {
	ctx, cancel := context.WithTimeout(store.Passing(ctx), s.timing.learn)
	defer cancel()
	_ = s.each(func(c int) error { // on failure, the progress from earlier polls stays in use
		if !slices.Contains(databases, c) {
			return nil
		}
		return s.on(ctx, c, func(ctx context.Context, db Store) error {
			epoch, err := epochOf(ctx, db, s.Topic, s.layout) // read the epoch first, since a new epoch can rewind offsets
			if err != nil {
				return err
			}
			next, err := s.applied(ctx, db)
			if err != nil {
				return err
			}
			of := &s.heartbeats[c]
			s.ends.date(of.polled, epoch, next)
			if edges := s.Databases[c].EdgeStore; edges != nil {
				err = edges.UpdateStored(ctx, &of.stored, epoch, next)
				next = of.stored.Next
			}
			s.ends.date(of.polledEdges, epoch, next)
			return err
		})
	})
}

// lateDatabases returns those in which a partition lacks a recent report of its progress.
func (s *Service) lateDatabases() (databases []int) {
	late := s.Clock.Time().Add(-s.timing.blind).UnixMicro()
	home := &s.slots.Map().Home
	for c := range s.heartbeats {
		of := &s.heartbeats[c]
		for g := range s.layout.Groups() {
			if !s.layout.Holds(home, c, g) {
				continue
			}
			if a := s.progressOf(c, g); a == nil || int64(a.epoch) < of.epoch.Load() || a.at < late {
				databases = append(databases, c)
				break
			}
		}
	}
	return databases
}
