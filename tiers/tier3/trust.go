package tier3

import (
	"math"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/tiers/internal/reactioncache"
)

// Users' sets and the counts in memory are copies of the databases, which the aggregators keep current. They are trusted
// for an item while its partitions and its database's sweeper send heartbeats with a SetRun. A partition that lags behind
// the log stays trusted, since its database has nothing newer; its items only grow older.

// trust is the result of one poll of the heartbeats.
type trust struct {
	// generation changes whenever a copy may have missed a write. epochs is the part that the databases' epochs make.
	generation, epochs reactioncache.Generation
	home               *shard.Map
	layout             shard.Layout
	groups             [][]groupTrust // by database and group of partitions
	// all has the oldest times of all groups.
	all vouched
	// whole means that every group is trusted and keeps up with the log, and that no write to the cache is pending. partial
	// means that one is.
	whole, partial bool
	pendingSets    store.SetSlots
	// withoutDown, if not nil, describes sets that leave out the databases that are down.
	withoutDown *reactioncache.Partial
}

// groupTrust holds what the heartbeats vouch for; see [localcache.Ages].
type groupTrust struct {
	heard             int64 // the time of the oldest heartbeat
	announced, shared localcache.Age
}

// vouched holds the oldest At and Applied of some heartbeats, in Unix microseconds. They are 0 if unknown.
type vouched struct{ at, applied int64 }

func vouchedForAll() vouched { return vouched{math.MaxInt64, math.MaxInt64} }

func (v vouched) and(other vouched) vouched {
	return vouched{min(v.at, other.at), min(v.applied, other.applied)}
}

// vouchedBy returns the times of one heartbeat.
func vouchedBy(b *store.Heartbeat) vouched {
	return vouched{max(b.At.UnixMicro(), 0), max(b.Applied.UnixMicro(), 0)}
}

// runHeartbeats holds a partition's last heartbeat with a SetRun, and the last such heartbeat that was not partial.
type runHeartbeats struct{ newest, whole store.Heartbeat }

func (r *runHeartbeats) record(b store.Heartbeat) {
	if b.SetRun == 0 {
		return
	}
	replaceHeartbeat(&r.newest, b)
	if !b.Partial {
		replaceHeartbeat(&r.whole, b)
	}
}

func replaceHeartbeat(last *store.Heartbeat, b store.Heartbeat) {
	if !b.At.After(last.At) {
		return
	}
	if sameRun(last, &b) { // a new lease holder does not know at once how far the log is applied
		b.Applied = later(b.Applied, last.Applied)
	}
	*last = b
}

func sameRun(a, b *store.Heartbeat) bool { return a.Epoch == b.Epoch && a.SetRun == b.SetRun }

func (r *runHeartbeats) shared() vouched {
	if !sameRun(&r.newest, &r.whole) {
		return vouched{}
	}
	return vouchedBy(&r.whole)
}

// epochs returns a hash of the epochs of all databases, including the epochs listed in the slot map.
func (s *Service) epochs() (g reactioncache.Generation) {
	m := s.slots.Map()
	for c := range s.Databases {
		g = g.With(s.heartbeats[c].epoch.Load()).With(int64(m.Epoch(c)))
	}
	return g
}

// judgeTrust combines the heartbeats. It returns nil unless every partition has had a heartbeat of the current epoch with
// a SetRun, however long ago. Only the watch goroutine calls it.
func (s *Service) judgeTrust() *trust {
	t := &trust{epochs: s.epochs(), home: &s.slots.Map().Home, layout: s.layout, all: vouchedForAll()}
	t.generation = t.epochs
	for c := range s.Databases {
		if !s.addRuns(t, c) {
			return nil
		}
		groups := make([]groupTrust, s.layout.Groups())
		for g := range groups {
			if s.layout.Holds(t.home, c, g) {
				groups[g] = s.judgeGroup(t, c, g)
			}
		}
		t.groups = append(t.groups, groups)
	}
	t.whole = !t.partial && s.keepsUp(t.all)
	t.withoutDown = s.setsWithoutDown(t)
	return t
}

// addRuns adds a database's heartbeats to the generation, and reports whether all are of its epoch.
func (s *Service) addRuns(t *trust, database int) bool {
	of := &s.heartbeats[database]
	for p := range of.runs {
		if p < s.parts && !s.layout.Holds(t.home, database, p) {
			continue
		}
		b := &of.runs[p].newest
		if b.SetRun == 0 || int64(b.Epoch) != of.epoch.Load() || s.slots.Behind(database, b.Epoch) {
			return false
		}
		t.generation = t.generation.With(b.SetRun)
		if b.Partial {
			t.partial = true
			t.pendingSets.Join(b.PendingSets)
		}
	}
	return true
}

func (s *Service) judgeGroup(t *trust, database, group int) groupTrust {
	runs := s.heartbeats[database].runs
	swept := runs[s.parts].newest.At.UnixMicro()
	announced := vouched{swept, swept}
	shared := announced
	for p := group; p < s.parts; p += s.layout.Groups() {
		announced = announced.and(vouchedBy(&runs[p].newest))
		shared = shared.and(runs[p].shared())
	}
	t.all = t.all.and(announced)
	return groupTrust{heard: announced.at, announced: s.ageOf(announced), shared: s.ageOf(shared)}
}

func (s *Service) ageOf(v vouched) localcache.Age {
	if v.applied > s.latest().UnixMicro() { // the reference clock was set back
		return localcache.Age{}
	}
	return localcache.Age{AsOf: v.applied, Trusted: v.applied > 0 && s.isRecent(time.UnixMicro(v.at))}
}

// keepsUp reports whether heartbeats are recent, and so is their progress through the log.
func (s *Service) keepsUp(v vouched) bool { return s.isRecent(time.UnixMicro(min(v.at, v.applied))) }

func (t *trust) of(item likes.Item) *groupTrust {
	return &t.groups[t.home.Database(item)][t.layout.Group(item)]
}

// ages is a [localcache.Ages].
func (t *trust) ages(item likes.Item) (announced, shared localcache.Age) {
	if t.whole { // spares each item two hashes
		age := localcache.Age{AsOf: t.all.applied, Trusted: true}
		return age, age
	}
	g := t.of(item)
	return g.announced, g.shared
}

// currentTrust returns the last poll's result, or nil if there is none for the current epochs.
func (s *Service) currentTrust() *trust {
	t := s.trust.Load()
	if t == nil || t.epochs != s.epochs() {
		return nil
	}
	return t
}

// generation returns the generation of the counts in memory, or 0 if none of them can be trusted.
func (s *Service) generation() int64 {
	if t := s.currentTrust(); t != nil {
		return int64(t.generation)
	}
	return 0
}

// cacheState says how the databases are read for what the caches lack.
type cacheState int

const (
	// cachesCurrent means that the caches are trusted, and that the databases keep up with the log.
	cachesCurrent cacheState = iota
	// cachesLagging means that the log has a backlog, and nothing else is wrong. The caches then save as many reads as on any
	// other day, so pacing the rest would only degrade feeds.
	cachesLagging
	// cachesStrained means that a cache is distrusted or refilling, so that reads of the databases must take turns.
	cachesStrained
)

func (s *Service) cacheState() cacheState {
	t := s.currentTrust()
	switch {
	case t == nil || t.partial || !s.CacheBreaker.Up():
		return cachesStrained
	case s.watches && s.counts.Strained(int64(t.generation)):
		return cachesStrained
	case t.whole && s.keepsUp(t.all):
		return cachesCurrent
	case s.onlyLags(t):
		return cachesLagging
	default:
		return cachesStrained
	}
}

func (s *Service) strained() bool { return s.cacheState() == cachesStrained }

// onlyLags reports whether all heartbeats are recent and know their progress, and all stores are up.
func (s *Service) onlyLags(t *trust) bool {
	if !s.ageOf(t.all).Trusted || s.without.lagIsStrain {
		return false
	}
	for database := range s.Databases {
		if !s.isUp(database) {
			return false
		}
	}
	edges := s.Databases[0].EdgeStore
	return edges == nil || edges.EdgeStoreUp()
}
