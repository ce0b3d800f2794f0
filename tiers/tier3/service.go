package tier3

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/internal/reactioncache"
)

// Own holds the resources and settings of a single instance.
type Own struct {
	// Spool, if set, takes operations while the log is down.
	Spool spool.Queue
	// Region is the number of the instance's region, from 0 to 7.
	Region uint8
	// RegionName identifies this region's log in version tokens. It is needed because all regions use the same topic name.
	RegionName string
	// TypeName returns the name of an item type. Log records include the name for external consumers, unless TypeName is
	// nil.
	TypeName func(likes.ItemType) string
}

// Config holds the limits of an instance.
type Config struct {
	// Read configures the batcher for database reads before an append. Read.Lanes applies to each database separately. The
	// other limits in Read also apply when recent operations are written to the cache.
	Read batch.Config
	// Append configures the batcher for log appends. Brokers are divided among its lanes.
	Append batch.Config
	// LocalCounters limits the counters in the in-process cache, and LocalBytes its memory. Edges get the memory that
	// counters do not use.
	LocalCounters int
	LocalBytes    int64
	// LocalFresh is the TTL of the in-process cache. The default and maximum is a second.
	LocalFresh time.Duration
	// LocalItems is the number of items whose counts are kept until they change, unless LocalFresh is below its maximum. It
	// defaults to LocalCounters.
	LocalItems int
}

// Service is an instance of tier 3, 4 or 5.
type Service struct {
	Backends
	slots    *slots.Follower
	own      Own
	contract likes.Contract
	hooks    Hooks
	timing   timing
	without  omit
	layout   shard.Layout
	parts    int     // the log's partition count
	topicSum [4]byte // checksum that identifies the log in version tokens

	calls   gate      // tracks running Apply calls
	scratch sync.Pool // reusable *call buffers for Apply
	steps   *steps

	reads        *batch.Batcher[likes.Edge, known]
	readLanes    int         // number of read lanes for each database
	screens      bool        // whether as many lanes again serve the reads that a Bloom filter answers
	snapshots    []snapshots // reusable buffers for each read lane
	appends      *batch.Batcher[record, place]
	appendLanes  int
	feeds        atomic.Int64 // calls of PageHas in progress
	fetchesInLag *semaphore.Weighted
	recentWrites *batch.Batcher[recentOp, struct{}]

	counts       *localcache.Counts
	changes      *sharedcache.ChangeLog
	watches      bool // whether counts are kept until they change
	edges        *localcache.Cache[likes.Edge, edge]
	countFlights *localcache.Flights[store.Key, count]
	edgeFlights  *localcache.Flights[likes.Edge, edge]
	sets         *reactioncache.Cache
	lister       reactioncache.Lister
	trust        atomic.Pointer[trust]

	cache      *sharedcache.Cache
	countReads *fallback.Counts
	edgeQueues []edgeQueues // by database
	heartbeats []heartbeats // the latest aggregator heartbeats for each database
	ends       ends         // the log's end offsets from recent polls

	recentReads  *fallback.Queue[likes.Edge, store.CacheEntry]
	cacheFailure atomic.Pointer[failure] // the last one

	stop    context.CancelFunc
	workers sync.WaitGroup
}

var _ likes.Service = (*Service)(nil)

// Start returns a service whose batchers and workers run until Close.
func Start(b Backends, own Own, contract likes.Contract, cfg Config, hooks Hooks) (*Service, error) {
	return start(b, own, contract, cfg, hooks, standard(), omit{})
}

func start(b Backends, own Own, contract likes.Contract, cfg Config, hooks Hooks, t timing, without omit) (*Service, error) {
	fresh, err := localcache.FreshFor(cfg.LocalFresh, t.localFresh)
	if err != nil {
		return nil, err
	}
	t.readTimeout = max(t.readTimeout, b.ReadTimeout)

	s := &Service{
		Backends: b, own: own, contract: contract, hooks: hooks, timing: t, without: without,
		slots: b.follower(), layout: b.logLayout(), parts: b.Log.Partitions(), calls: newGate(),
	}
	if n := s.slots.Map().Home.Databases(); n > len(s.Databases) || len(s.Databases) == 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "the slots name %d databases, and there are %d", n, len(s.Databases))
	}
	if err := s.layout.Check(); err != nil {
		return nil, err
	}

	binary.BigEndian.PutUint32(s.topicSum[:], crc32.ChecksumIEEE([]byte(b.Topic+own.RegionName)))
	s.scratch.New = func() any { return new(call) }
	if s.steps, err = newSteps(); err != nil {
		return nil, err
	}

	s.prepareBackends()
	if err := s.openCaches(cfg, fresh); err != nil {
		return nil, err
	}
	if err := s.openBatchers(cfg); err != nil {
		return nil, err
	}

	ctx, stop := context.WithCancel(context.Background()) //nolint:forbidigo // the workers belong to no request; Close stops them
	s.stop = stop
	for _, work := range append(s.openFallbacks(), s.watch, s.watchLog, s.replaySpool) {
		s.workers.Go(func() { work(ctx) })
	}
	return s, nil
}

// prepareBackends gives each backend a circuit breaker, and each database its record of heartbeats.
func (s *Service) prepareBackends() {
	s.LogBreaker = breaker.OrTrusted(s.LogBreaker)
	s.CacheBreaker = breaker.OrTrusted(s.CacheBreaker)

	s.Databases = slices.Clone(s.Databases)
	s.heartbeats = make([]heartbeats, len(s.Databases))
	for i := range s.Databases {
		s.Databases[i].Breaker = breaker.OrTrusted(s.Databases[i].Breaker)
		s.heartbeats[i].init(s.parts)
	}

	s.fetchesInLag = semaphore.NewWeighted(int64(s.timing.fetchesInLag * len(s.Databases)))
	s.slots.Tell(s.placed)
}

// openCaches creates the readers of Redis, and the in-process caches, whose entries are used for the time fresh.
func (s *Service) openCaches(cfg Config, fresh time.Duration) error {
	s.cache = sharedcache.New(s.Cache, s.CacheBreaker, nil)
	s.sets = reactioncache.New(s.SetCache, s.CacheBreaker, reactioncache.Source{Whole: s.readUserSets, Items: s.itemsExcept(nil), Some: s.readWritten})
	s.changes = sharedcache.ChangeLogOf(s.Cache, s.CacheBreaker)
	s.watches = s.changes != nil && s.sets != nil && fresh == s.timing.localFresh

	recent, edges, err := localcache.Pair[store.Key, likes.Edge](cfg.LocalCounters, cfg.LocalBytes, fresh, localcache.OlderCount, olderEdge)
	if err != nil {
		return err
	}
	s.edges = edges
	s.counts = localcache.NewCounts(recent, cmp.Or(cfg.LocalItems, cfg.LocalCounters))
	s.counts.UseValues(s.Clock.Time)

	s.countFlights = localcache.NewFlights[store.Key, count](fresh)
	s.edgeFlights = localcache.NewFlights[likes.Edge, edge](fresh)
	return nil
}

// openFallbacks creates the readers for what the caches lack, and returns their workers.
func (s *Service) openFallbacks() (workers []func(context.Context)) {
	s.countReads = fallback.NewCounts(fallback.CountSources{
		Memory: s.counts, Databases: len(s.Databases), Home: s.databaseOf,
		Cached: s.cached, Stored: s.fill, LastCached: s.lastCached, Replicated: s.replicaCounts,
		Strained: s.strained, Current: s.current, Now: s.latest, Staleness: s.contract.CountStaleness, Timeout: s.timing.readTimeout,
		Degraded: func(n int) { s.hooks.degraded(Counters, n) },
	})
	for database := range s.Databases {
		queues, theirs := s.newEdgeQueues(database)
		s.edgeQueues = append(s.edgeQueues, queues)
		workers = append(workers, theirs...)
	}
	s.recentReads = s.newRecentReads()
	return append(workers, s.countReads.Run, s.recentReads.Run, s.sets.Run)
}

// openBatchers starts the batchers of Apply: for database reads, log appends and writes to recents.
func (s *Service) openBatchers(cfg Config) (err error) {
	for _, c := range []batch.Config{cfg.Read, cfg.Append} { // validate both configurations before starting a batcher
		if err := c.Validate(); err != nil {
			return err
		}
	}
	observe := func(kind string) func(context.Context, time.Time, batch.Flight) {
		if s.hooks.Waited == nil {
			return nil
		}
		return func(ctx context.Context, queued time.Time, f batch.Flight) { s.hooks.Waited(ctx, kind, queued, f) }
	}

	// Each database gets its own read lanes, and as many again for the reads that a Bloom filter answers.
	s.readLanes = cfg.Read.Lanes
	reads := cfg.Read
	reads.Observe = observe(Snapshots)
	reads.Lanes *= len(s.Databases)
	if edges := s.Databases[0].EdgeStore; edges != nil && edges.HasFilter() {
		s.screens = true
		reads.Lanes *= 2
	}
	s.snapshots = make([]snapshots, max(reads.Lanes, 0))
	if s.reads, err = batch.Start(reads, s.readSnapshots); err != nil {
		return err
	}

	s.appendLanes = cfg.Append.Lanes
	appends := cfg.Append
	appends.Observe = observe(Appends)
	appends.Gather = s.gatherAppends
	if s.appends, err = batch.Start(appends, s.flush); err != nil {
		return err
	}

	recents := cfg.Read
	recents.Lanes = recentLanes
	s.recentWrites, err = batch.Start(recents, s.writeRecents)
	return err
}

// gatherAppends returns how long an append waits for others, since Kafka's cost depends on the number of requests. Only
// an instance that is busy with feeds waits: it has other work meanwhile.
func (s *Service) gatherAppends() time.Duration {
	const busy, each, most = 8, 200 * time.Microsecond, 5 * time.Millisecond
	if n := s.feeds.Load(); n >= busy {
		return min(time.Duration(n)*each, most)
	}
	return 0
}

// Close refuses new mutations and returns when all accepted ones are answered, or when the context
// ends. Spooled operations stay in the spool.
func (s *Service) Close(ctx context.Context) error {
	s.calls.close()
	select {
	case <-s.calls.idle:
	case <-ctx.Done():
	}
	err := errors.Join(s.reads.Close(ctx), s.appends.Close(ctx), s.recentWrites.Close(ctx))
	s.stop()
	s.workers.Wait()
	return err
}

// Queued returns the number of mutations that are waiting for a database read or a log append.
func (s *Service) Queued() int { return s.reads.Queued() + s.appends.Queued() }

// Contract implements [likes.Service].
func (s *Service) Contract() likes.Contract { return s.contract }

// group returns the group of log partitions that receives an item's records. A group has one partition for each stripe,
// or a single partition if there are no stripes.
func (s *Service) group(item likes.Item) int      { return s.layout.Group(item) }
func (s *Service) partition(e likes.Edge) int     { return s.layout.Partition(e) }
func (s *Service) databaseOf(item likes.Item) int { return s.slots.Map().Home.Database(item) }

// placed receives the newest slot map after a database is polled. It records that database's epoch and the epochs listed in the
// map. A slot move raises epochs, so this invalidates the entries that were cached from a slot's previous database.
func (s *Service) placed(m *store.SlotMap, database int, epoch likes.Epoch) {
	s.newEpoch(database, epoch)
	for c := range s.Databases {
		s.newEpoch(c, m.Epoch(c))
	}
}

// on queries a database through its circuit breaker. It fails if the database has not confirmed the slot map recently.
func (s *Service) on(ctx context.Context, database int, ask func(context.Context, Store) error) error {
	c := &s.Databases[database]
	if err := s.slots.Sure(database); err != nil {
		return err
	}
	return c.Breaker.Do(ctx, func(ctx context.Context) error { return ask(ctx, c.Store) })
}

// isUp reports whether [Service.on] would query a database.
func (s *Service) isUp(database int) bool {
	return s.Databases[database].Breaker.Up() && s.slots.Sure(database) == nil
}

// edgesAt calls [store.Ledger.EdgesAt]. If an edge's slot has moved, it reads the edge from the new database.
func (s *Service) edgesAt(ctx context.Context, database int, edges []likes.Edge, parts []int, out []store.EdgeAt) error {
	return readAt(ctx, s, database, edges, parts, out, (*Database).EdgesAt,
		func(e likes.Edge) likes.Item { return e.Item }, func(r store.EdgeAt) likes.Epoch { return r.Count.Version.Epoch })
}

// countsAt calls [store.Ledger.CountsAt]. If a counter's slot has moved, it reads the counter from the new database.
func (s *Service) countsAt(ctx context.Context, database int, keys []store.Key, parts []int, out []store.CountRow) error {
	return readAt(ctx, s, database, keys, parts, out, (*Database).CountsAt,
		func(k store.Key) likes.Item { return k.Item }, func(r store.CountRow) likes.Epoch { return r.Version.Epoch })
}

// readAt reads rows and records the database's epoch. A database raises its epoch when it gives up slots, so readAt
// reloads the slot map when it sees a new epoch. Rows of moved items are then read from their new owner.
func readAt[K, R any](ctx context.Context, s *Service, database int, keys []K, parts []int, out []R,
	read func(c *Database, ctx context.Context, topic string, keys []K, parts []int, out []R) error, item func(K) likes.Item, epoch func(R) likes.Epoch,
) error {
	err := s.on(ctx, database, func(ctx context.Context, _ Store) error {
		return read(&s.Databases[database], ctx, s.Topic, keys, parts, out)
	})
	if err != nil || len(keys) == 0 {
		return err
	}

	e := epoch(out[0])
	if s.slots.Behind(database, e) {
		if err := s.slots.Look(ctx, database); err != nil {
			return err
		}
	}
	s.newEpoch(database, e)

	home := &s.slots.Map().Home
	moved := make(map[int][]int) // indexes into keys, grouped by new database
	for i, k := range keys {
		if c := home.Database(item(k)); c != database {
			moved[c] = append(moved[c], i)
		}
	}

	for c, at := range moved {
		movedKeys := make([]K, len(at))
		movedParts := make([]int, len(at))
		for n, i := range at {
			movedKeys[n], movedParts[n] = keys[i], parts[i]
		}

		rows := make([]R, len(at))
		if err := readAt(ctx, s, c, movedKeys, movedParts, rows, read, item, epoch); err != nil {
			return err
		}
		for n, i := range at {
			out[i] = rows[n]
		}
	}
	return nil
}

// each runs f for every database concurrently.
func (s *Service) each(f func(database int) error) error {
	errs := make([]error, len(s.Databases))
	var rest sync.WaitGroup
	for i := range errs[1:] {
		rest.Go(func() { errs[i+1] = f(i + 1) })
	}
	errs[0] = f(0)
	rest.Wait()
	return errors.Join(errs...)
}

// applied returns, for each partition, the offset of the first record that a database has
// not applied.
func (s *Service) applied(ctx context.Context, db Store) ([]int64, error) {
	all, err := db.Progress(ctx, s.Topic)
	next := make([]int64, s.parts)
	for _, p := range all {
		if p.Partition < len(next) { // the log may once have had more partitions
			next[p.Partition] = p.Next
		}
	}
	return next, err
}
