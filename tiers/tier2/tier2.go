package tier2

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/serving/spool"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/internal/reactioncache"
)

// Deps holds an instance's dependencies. The caller must close them.
type Deps struct {
	Primary Primary
	Cache   store.SharedCache
	Clock   *clock.Clock
	// SetCache, if not nil, caches the edges of each active user. SetSource reads those edges from the primary. If one
	// instance has a SetCache, all instances that use the same database must have one.
	SetCache  store.SetCache
	SetSource store.SetSource
	// Spool, if not nil, accepts writes while the primary is down.
	Spool spool.Queue
	// Replica, if not nil, serves reads while the primary is down.
	Replica Replica
	// ReplicaAsOf, if not nil, returns the time up to which the replica has all
	// commits, or the zero time if unknown. While that is recent, listings
	// without a version token use the replica.
	ReplicaAsOf func() time.Time
	// PrimaryBreaker and CacheBreaker are optional circuit breakers.
	PrimaryBreaker, CacheBreaker breaker.Breaker
	// Stored, if set, reads the primary's edges, so that a spooled repeat of a like keeps its time.
	Stored edgeReader
}

// Config holds the limits of an instance.
type Config struct {
	Writes writepath.Config
	// LocalCounters limits the counters in the in-process cache. LocalBytes limits its memory, including overhead; edges
	// get the space that counters do not use.
	LocalCounters int
	LocalBytes    int64
	// LocalFresh is the TTL of the in-process cache. Its default and maximum are
	// one second.
	LocalFresh time.Duration
	// LocalItems is the number of items whose counts are kept until they change, unless LocalFresh is below its maximum. It
	// defaults to LocalCounters.
	LocalItems int
}

// Service is an instance of tier 2.
type Service struct {
	path     *writepath.Path
	contract likes.Contract
	hooks    Hooks
	timing   timing

	primary        Primary
	stored         edgeReader
	cache          *sharedcache.Cache
	clock          *clock.Clock
	spool          spool.Queue
	replica        Replica
	replicaAsOf    func() time.Time
	primaryBreaker breaker.Breaker
	counts         *localcache.Counts
	changes        *sharedcache.ChangeLog
	watches        bool // whether counts are kept until they change
	edges          *localcache.Cache[likes.Edge, edge]
	countFlights   *localcache.Flights[store.Key, count]
	edgeFlights    *localcache.Flights[likes.Edge, edge]
	sets           *reactioncache.Cache
	setSource      store.SetSource
	edgeReader     store.RegisterReader
	countReads     *fallback.Counts
	edgeReads      *fallback.Queue[likes.Edge, likes.Register]

	epoch            atomic.Int64 // the newest epoch seen from a primary
	seen             atomic.Int64 // start of the last complete scan of dirty rows, in nanoseconds after s.started
	setRun           atomic.Int64 // the generation of the user sets, read after the last complete scan
	started          time.Time
	cleaner          cleaner
	uncertainCommits uncertainCommits
	timedOut         atomic.Pointer[time.Time]     // when a slow commit last failed
	updated          atomic.Pointer[chan struct{}] // closed when all cache updates so far are over

	stop    context.CancelFunc
	workers sync.WaitGroup
}

var _ likes.Service = (*Service)(nil)

// Start returns a service whose batchers and workers run until Close.
func Start(d Deps, contract likes.Contract, cfg Config, hooks Hooks) (*Service, error) {
	return start(d, contract, cfg, hooks, standard())
}

func start(d Deps, contract likes.Contract, cfg Config, hooks Hooks, t timing) (*Service, error) {
	fresh, err := localcache.FreshFor(cfg.LocalFresh, t.localFresh)
	if err != nil {
		return nil, err
	}

	joinFor := cmp.Or(t.board, fresh) // how long a running fetch may be joined
	s := &Service{
		contract: contract, hooks: hooks, timing: t, started: time.Now(), clock: d.Clock, spool: d.Spool,
		primary: d.Primary, stored: d.Stored, replica: d.Replica, replicaAsOf: d.ReplicaAsOf,
		cache:          sharedcache.New(d.Cache, d.CacheBreaker, hooks.CacheWritten),
		countFlights:   localcache.NewFlights[store.Key, count](joinFor),
		edgeFlights:    localcache.NewFlights[likes.Edge, edge](joinFor),
		primaryBreaker: breaker.OrTrusted(d.PrimaryBreaker),
	}
	s.seen.Store(int64(-t.blind) - 1) // bypass the cache until the dirty rows have been scanned once
	s.cleaner.wake = make(chan struct{}, 1)

	// Open the readers of users' edges.
	database := reactioncache.Database{Edges: d.SetSource, Guard: s.primaryBreaker.Do}
	source := reactioncache.Source{Whole: database.Read, Items: new(reactioncache.Lister).In(database), Some: s.queryEdges}
	s.sets = reactioncache.New(d.SetCache, d.CacheBreaker, source)
	s.setSource = d.SetSource
	s.edgeReader = d.Primary
	if direct, ok := d.SetSource.(store.RegisterReader); ok { // a wrapper around Primary would hide its store.MixedReader methods
		s.edgeReader = direct
	}

	// Open the in-process caches.
	recent, edges, err := localcache.Pair[store.Key, likes.Edge](cfg.LocalCounters, cfg.LocalBytes, fresh, localcache.OlderCount, olderEdge)
	if err != nil {
		return nil, err
	}
	s.edges = edges
	s.counts = localcache.NewCounts(recent, cmp.Or(cfg.LocalItems, cfg.LocalCounters))
	s.counts.UseValues(d.Clock.Time)
	s.changes = sharedcache.ChangeLogOf(d.Cache, d.CacheBreaker)
	s.watches = s.changes != nil && s.sets != nil && fresh == t.localFresh

	s.openFallbacks()
	if s.path, err = writepath.Start(committer{s}, d.Clock, cfg.Writes, hooks.Hooks); err != nil {
		return nil, err
	}

	ctx, stop := context.WithCancel(context.Background()) //nolint:forbidigo // the workers belong to no request; Close stops them
	s.stop = stop
	for _, work := range []func(context.Context){s.drain, s.clean, s.replaySpool, s.countReads.Run, s.edgeReads.Run, s.sets.Run} {
		s.workers.Go(func() { work(ctx) })
	}
	return s, nil
}

// openFallbacks creates the readers for what the caches lack.
func (s *Service) openFallbacks() {
	s.countReads = fallback.NewCounts(fallback.CountSources{
		Memory: s.counts, Databases: 1, Home: func(likes.Item) int { return 0 },
		Cached: s.cached, LastCached: s.lastCached, Replicated: s.replicaCounts,
		Stored:   func(ctx context.Context, _ int, keys []store.Key, out []count) error { return s.fill(ctx, keys, out) },
		Current:  func(_ int, v store.CacheValue) bool { return s.current(v) },
		Now:      func() time.Time { return s.clock.Time().Add(s.timing.clockError) },
		Strained: s.strained, Staleness: s.contract.CountStaleness, Timeout: s.timing.readTimeout,
		Degraded: func(n int) { s.hooks.degraded(Counters, n) },
	})
	s.edgeReads = fallback.NewQueue(fallback.Lookups(s.timing.readTimeout), s.queryEdges)
}

// Close refuses new mutations and returns when all accepted ones are durable, or when the context ends. Any instance
// can drain the remaining dirty rows later.
func (s *Service) Close(ctx context.Context) error {
	err := s.path.Close(ctx)
	s.awaitUpdates(ctx)
	s.stop()
	s.workers.Wait()
	if s.primaryBreaker.Up() {
		s.cleanQueued(ctx)
	}
	return err
}

// Queued returns how many mutations wait for a transaction.
func (s *Service) Queued() int { return s.path.Queued() }

// Contract implements [likes.Service].
func (s *Service) Contract() likes.Contract { return s.contract }

// markBytes is the length of a version token's Mark field. At this tier, the field holds the count's version.
const markBytes = 8

// Apply implements [likes.Service]. The token returned for a write contains the version that the count had after that
// write. A later read uses this version to tell whether a cached count is new enough.
func (s *Service) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	// Wait for earlier commits of these edges whose outcome is unknown. Do so before queuing the writes, because waiting
	// in the lane would block other callers.
	if err := s.uncertainCommits.outwait(ctx, len(ms), func(i int) likes.Edge { return ms[i].Edge }); err != nil {
		return slices.Repeat([]likes.Result{{Err: err}}, len(ms))
	}
	out := s.path.Apply(ctx, ms)
	s.awaitUpdates(ctx)
	b := make([]byte, 0, markBytes*len(out))
	for i := range out {
		b = binary.BigEndian.AppendUint64(b, uint64(out[i].Count.Version.N)) //nolint:gosec // the conversion preserves all bits
	}
	marks := likes.Mark(b)
	for i := range out {
		if out[i].Err == nil && out[i].Count.Source != 0 {
			out[i].Version.Mark = marks[markBytes*i : markBytes*(i+1)]
		}
	}
	return out
}

// sincePass returns how long ago the last complete scan of the dirty rows began.
func (s *Service) sincePass() time.Duration {
	return time.Since(s.started) - time.Duration(s.seen.Load())
}

// cacheTrusted reports whether the last pass over the dirty rows is recent enough to trust the cache (rule R6 in doc.go).
func (s *Service) cacheTrusted() bool { return s.sincePass() <= s.timing.blind }

// strained reports whether the caches are distrusted or refilling, so that reads of the primary must take turns.
func (s *Service) strained() bool {
	if !s.cacheTrusted() || !s.cache.Up() {
		return true
	}
	return s.watches && s.counts.Strained(s.generation())
}

// newEpoch records an epoch seen from a primary.
func (s *Service) newEpoch(e likes.Epoch) {
	for {
		known := s.epoch.Load()
		if int64(e) <= known || s.epoch.CompareAndSwap(known, int64(e)) {
			return
		}
	}
}

// current reports whether v belongs to the newest known epoch. A value from an older epoch may reflect lost commits.
func (s *Service) current(v store.CacheValue) bool { return int64(v.Epoch) >= s.epoch.Load() }
