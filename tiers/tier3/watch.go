package tier3

import (
	"context"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// heartbeats holds one database's latest heartbeats: one per partition, then one for
// changes that bypass the log.
type heartbeats struct {
	at     []atomic.Int64 // the time in each heartbeat, in microseconds since 1970
	epoch  atomic.Int64   // the database's newest epoch seen in a heartbeat or a read
	edited atomic.Int64   // the database's highest set generation; see [store.SetSource]
	// applied is the progress in any heartbeat, and published in those that are not partial.
	applied, published []atomic.Pointer[progress]
	// polled is the progress read from the database while heartbeats were
	// missing. It says nothing about the cache.
	polled []atomic.Pointer[progress]
	// polledEdges is the same for edges, which tier 4 stores after it has counted them.
	polledEdges []atomic.Pointer[progress]
	stored      store.StoredOffsets // only the Service.watchLog goroutine uses it
	runs        []runHeartbeats     // only the Service.watch goroutine uses it
}

func (of *heartbeats) init(partitions int) {
	of.at = make([]atomic.Int64, partitions+1)
	of.applied = make([]atomic.Pointer[progress], partitions+1)
	of.published = make([]atomic.Pointer[progress], partitions+1)
	of.polled = make([]atomic.Pointer[progress], partitions)
	of.polledEdges = make([]atomic.Pointer[progress], partitions)
	of.runs = make([]runHeartbeats, partitions+1)
}

// progress is the time, in Unix microseconds, up to which a partition's acknowledged records are applied. It holds
// only within one database epoch.
type progress struct {
	epoch likes.Epoch
	at    int64
}

// after reports whether p is further than other, which may be nil.
func (p progress) after(other *progress) bool {
	switch {
	case other == nil:
		return true
	case p.epoch != other.epoch:
		return p.epoch > other.epoch
	default:
		return p.at > other.at
	}
}

// record stores a heartbeat. Only one goroutine may call it.
func (of *heartbeats) record(b store.Heartbeat) {
	raise(&of.epoch, int64(b.Epoch))
	advance(&of.applied[b.Partition], b)
	of.runs[b.Partition].record(b)
	if !b.Partial {
		raise(&of.at[b.Partition], b.At.UnixMicro())
		advance(&of.published[b.Partition], b)
	}
}

// advance stores the progress in a heartbeat, unless newer progress is already known.
func advance(known *atomic.Pointer[progress], b store.Heartbeat) {
	if b.Applied.IsZero() {
		return
	}
	reported := progress{b.Epoch, b.Applied.UnixMicro()}
	if reported.after(known.Load()) {
		known.Store(new(reported))
	}
}

// watch polls the heartbeats until the context ends.
func (s *Service) watch(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		s.look(ctx)
		timer.Reset(s.timing.watchEvery)
	}
}

func (s *Service) look(ctx context.Context) {
	var all []store.Heartbeat
	err := s.askCacheTwice(func() error {
		return s.CacheBreaker.Do(ctx, func(ctx context.Context) (err error) {
			all, err = s.Heartbeats.Heartbeats(ctx)
			return err
		})
	})

	s.followGenerations(all)
	for _, b := range all {
		if b.Database < 0 || b.Database >= len(s.heartbeats) || b.Partition < 0 || b.Partition > s.parts {
			continue // the heartbeat is from an earlier configuration with more databases or partitions
		}
		s.heartbeats[b.Database].record(b)
	}
	t := s.judgeTrust()
	s.trust.Store(t)
	if s.watches && err == nil {
		s.pollChanges(ctx, t)
	}
	if s.hooks.Watched != nil && ctx.Err() == nil {
		s.hooks.Watched(s.oldest(t), err)
	}
}

// pollChanges must follow the read of the heartbeats, since they vouch only for the announcements before them.
func (s *Service) pollChanges(ctx context.Context, t *trust) {
	if t == nil {
		s.counts.Poll(ctx, s.changes, 0, time.Time{})
	} else {
		s.counts.PollItems(ctx, s.changes, int64(t.generation), t.ages)
	}
}

// followGenerations passes on the databases' set generations, which the sweepers' heartbeats carry. Call it before the
// heartbeats make the cache trusted.
func (s *Service) followGenerations(all []store.Heartbeat) {
	for _, b := range all {
		if b.Partition == s.parts && s.sets != nil && b.Database < len(s.heartbeats) {
			raise(&s.heartbeats[b.Database].edited, b.SetRun)
		}
	}
}

// oldest returns the age of the oldest heartbeat that reads depend on.
func (s *Service) oldest(t *trust) time.Duration {
	first, home := s.Clock.Time(), &s.slots.Map().Home
	for c := range s.heartbeats {
		for g := range s.layout.Groups() {
			if at := s.told(c, g); s.layout.Holds(home, c, g) && at.Before(first) {
				first = at
			}
		}
	}
	if t != nil { // partial heartbeats count too
		first = later(first, time.UnixMicro(t.all.at))
	}
	return s.Clock.Time().Sub(first)
}

func raise(v *atomic.Int64, to int64) {
	for {
		now := v.Load()
		if to <= now || v.CompareAndSwap(now, to) {
			return
		}
	}
}

// told returns the time up to which the cache has all changes of a partition group.
func (s *Service) told(database, group int) time.Time {
	of := &s.heartbeats[database]
	at := of.at[s.parts].Load()
	for p, step := group, s.layout.Groups(); p < s.parts; p += step {
		at = min(at, of.at[p].Load())
	}
	return time.UnixMicro(at)
}

// cacheTrusted reports whether a partition group's heartbeats are recent enough to trust its cache entries.
func (s *Service) cacheTrusted(database, group int) bool { return s.isRecent(s.told(database, group)) }

// isRecent reports whether a heartbeat's time is recent. A time in the future does not count, because it
// means that the reference clock was set back.
func (s *Service) isRecent(at time.Time) bool {
	e, known := s.Clock.Bound()
	age := s.Clock.Time().Add(e).Sub(at)
	return known && age >= 0 && age < s.timing.blind
}

// progressOf returns the progress of a group's slowest partition according to the heartbeats, or nil if it is unknown.
// A group is the set of log partitions that hold the records of one item.
func (s *Service) progressOf(database, group int) *progress {
	return s.slowest(s.heartbeats[database].applied, group)
}

// slowest returns the progress of a group's slowest partition. It returns nil if the epochs differ, or if any progress
// is unknown or in the future. A time in the future means that the reference clock was set back.
func (s *Service) slowest(all []atomic.Pointer[progress], group int) (least *progress) {
	e, _ := s.Clock.Bound()
	latest := s.Clock.Time().Add(e).UnixMicro()
	for i, step := group, s.layout.Groups(); i < s.parts; i += step {
		p := all[i].Load()
		if p == nil || p.at > latest || least != nil && least.epoch != p.epoch {
			return nil
		}
		if least == nil || p.at < least.at {
			least = p
		}
	}
	return least
}

// current reports whether v belongs to its database's newest known epoch. A value from an older epoch may reflect lost
// commits or rewound offsets.
func (s *Service) current(database int, v store.CacheValue) bool {
	return int64(v.Epoch) >= s.heartbeats[database].epoch.Load()
}

// ofEpoch reports whether a cache entry's epoch equals the known epoch of the database. Even a higher epoch is rejected,
// because the item may have moved to another database. This instance reads the old database until it loads the new slot
// map, so a later read could return an older count than the entry.
func (s *Service) ofEpoch(database int, v store.CacheValue) bool {
	return int64(v.Epoch) == s.heartbeats[database].epoch.Load()
}

func (s *Service) newEpoch(database int, e likes.Epoch) {
	raise(&s.heartbeats[database].epoch, int64(e))
}
