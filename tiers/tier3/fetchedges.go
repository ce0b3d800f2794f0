package tier3

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/internal/reactioncache"
)

// edgeQueues holds the statements with which one database answers for own reactions.
type edgeQueues struct {
	// absent asks the Bloom filter, and is nil without one. It has a queue of its own, so that a hung edge store does not
	// hold up the edges that it rules out.
	absent    *fallback.Queue[likes.Edge, bool]
	registers *fallback.Queue[likes.Edge, likes.Register]
	snapshots *fallback.Queue[likes.Edge, store.EdgeAt]
}

// newEdgeQueues returns a database's queues, and the workers that they need.
func (s *Service) newEdgeQueues(database int) (q edgeQueues, workers []func(context.Context)) {
	limits := fallback.Lookups(s.timing.readTimeout)
	if f, ok := s.Databases[database].Store.(filtered); ok {
		q.absent = fallback.NewQueue(limits, func(ctx context.Context, edges []likes.Edge, out []bool) error {
			if s.isUp(database) {
				copy(out, f.Absent(ctx, edges))
			}
			return nil
		})
		workers = append(workers, q.absent.Run)
	}

	if s.Stripes > 0 {
		limits.PerKey = time.Millisecond // the edge store needs a query for each user
		limits.MaxKeys = 256
	}
	q.registers = fallback.NewQueue(limits, func(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
		return s.on(ctx, database, func(ctx context.Context, db Store) error {
			if stored := s.Databases[database].EdgeStore; stored != nil {
				return stored.ReadByUser(ctx, edges, out)
			}
			return fallback.ReadEdges(ctx, db, edges, out)
		})
	})

	q.snapshots = fallback.NewQueue(limits, func(ctx context.Context, edges []likes.Edge, out []store.EdgeAt) error {
		parts := make([]int, len(edges))
		for i, e := range edges {
			parts[i] = s.partition(e)
		}
		return s.edgesAt(ctx, database, edges, parts, out)
	})
	return q, append(workers, q.registers.Run, q.snapshots.Run)
}

// edgeTerms says how a fetch waits, and what it may answer.
type edgeTerms struct {
	// turn says how the reads of the stored edges wait in their queues, and recentsTurn how those of recents do.
	turn, recentsTurn fallback.Turn
	// lenient means that the only caller prefers no answer to a guess.
	lenient bool
	// skipsClocks lets the fetch read stored edges without their clocks; see [edgeFetch.readAfterRecents].
	skipsClocks bool
}

// edgeFetch reads some edges of one user. Its slices are parallel.
type edgeFetch struct {
	*Service
	edgeTerms
	began time.Time
	// sparse means that absent edges are not cached. The pages of a user without fingerprints would flood the cache with them.
	sparse bool

	keys    []likes.Edge
	out     []localcache.Answer[edge]
	recents []store.CacheEntry
	// lags says how far each stored edge may be behind the log.
	lags []time.Duration
}

// fetchEdges combines the stored edges with recents. It has its own timeout, because other callers may share the fetch.
func (s *Service) fetchEdges(ctx context.Context, terms edgeTerms, set *trustedSet, keys []likes.Edge, out []localcache.Answer[edge]) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timing.readTimeout)
	defer cancel()
	f := &edgeFetch{
		Service: s, edgeTerms: terms, began: time.Now(),
		keys: keys, out: out, recents: make([]store.CacheEntry, len(keys)), lags: make([]time.Duration, len(keys)),
	}

	switch {
	case set.allCurrent(): // then the databases are current enough by themselves
		f.sparse = set.IsMarker()
		f.readWithoutRecents(ctx, set)
	case f.skipsClocks:
		f.readAfterRecents(ctx, set)
	default:
		f.readBesideRecents(ctx, set)
	}

	doubtful := f.applyRecents(ctx, set)
	fallback.ForEach(doubtful, func(database int, at []int) { f.doubt(ctx, database, at) })
}

// readBesideRecents reads the stored edges and recents concurrently.
func (f *edgeFetch) readBesideRecents(ctx context.Context, set *trustedSet) {
	var recents sync.WaitGroup
	if f.CacheBreaker.Up() {
		recents.Go(func() { f.readRecents(ctx) })
	}
	f.readStored(ctx, f.readSet(set))
	recents.Wait()
}

// readWithoutRecents uses recents only in place of a database that fails.
func (f *edgeFetch) readWithoutRecents(ctx context.Context, set *trustedSet) {
	f.readStored(ctx, f.readSet(set))
	failed := slices.ContainsFunc(f.out, func(a localcache.Answer[edge]) bool { return a.Err != nil })
	if failed && f.CacheBreaker.Up() {
		f.readRecents(context.WithoutCancel(ctx)) // the database may have used up the time
	}
}

// readRecents reads the recent operations. It goes through a queue too, because a page costs a round trip to every cache node.
func (f *edgeFetch) readRecents(ctx context.Context) {
	if err := f.recentReads.Read(ctx, f.recentsTurn, f.keys, f.recents); err != nil {
		for i := range f.recents {
			f.recents[i].Err = err
		}
	}
}

// readSet takes the stored edges that the user's set has. It returns the indexes of the others, by database.
func (f *edgeFetch) readSet(set *trustedSet) [][]int {
	unread := make([][]int, len(f.Databases))
	now := f.latest()
	type source struct{ database, group int }
	lags := map[source]time.Duration{} // each costs a look at all of its partitions
	for i, e := range f.keys {
		if asOf, late := set.late(e.Item); late {
			f.out[i].Value = edgeOf(set.Register(e))
			f.lags[i] = now.Sub(asOf)
			continue
		}
		database := f.databaseOf(e.Item)
		from := source{database, f.group(e.Item)}
		if _, known := lags[from]; !known {
			lags[from] = f.edgeLag(from.database, from.group)
		}
		f.lags[i] = lags[from]
		unread[database] = append(unread[database], i)
	}
	return unread
}

// readStored reads edges, given their indexes by database.
func (f *edgeFetch) readStored(ctx context.Context, unread [][]int) {
	read := f.readFiltered
	if f.skipsFilters() {
		f.gather(unread)
		read = f.readRegisters
	}
	fallback.ForEach(unread, func(database int, at []int) { read(ctx, database, at) })
}

// skipsFilters reports whether a page goes straight to the edge store, which has a user's edges in one place. For a page,
// the filters cost each database a statement and a round trip to every node of the cache. A read that cannot give up still
// uses them, since the edge store may have begun to hang.
func (f *edgeFetch) skipsFilters() bool {
	if f.turn != fallback.Soon || len(f.keys) < f.timing.setItems {
		return false
	}
	edges := f.Databases[0].EdgeStore
	return edges != nil && edges.EdgeStoreUp()
}

// gather moves the indexes of all databases that are up to one of them.
func (f *edgeFetch) gather(unread [][]int) {
	into := f.anyDatabase(f.keys[0].User)
	for database, at := range unread {
		if database != into && f.isUp(database) {
			unread[into] = append(unread[into], at...)
			unread[database] = nil
		}
	}
}

func (f *edgeFetch) readFiltered(ctx context.Context, database int, at []int) {
	at, err := f.mayExist(ctx, f.edgeQueues[database].absent, at)
	if err != nil {
		for _, i := range at {
			f.out[i].Err = err
		}
		return
	}
	if len(at) > 0 {
		f.readRegisters(ctx, database, at)
	}
}

func (f *edgeFetch) readRegisters(ctx context.Context, database int, at []int) {
	rows := make([]likes.Register, len(at))
	err := f.edgeQueues[database].registers.Read(ctx, f.turn, localcache.Pick(f.keys, at), rows)
	f.setStored(at, rows, err)
}

func (f *edgeFetch) setStored(at []int, rows []likes.Register, err error) {
	for n, i := range at {
		f.out[i] = localcache.Answer[edge]{Value: edgeOf(rows[n]), Err: err}
	}
}

// mayExist returns those of the indexes whose edges no Bloom filter rules out.
func (f *edgeFetch) mayExist(ctx context.Context, filter *fallback.Queue[likes.Edge, bool], at []int) ([]int, error) {
	if filter == nil {
		return at, nil
	}
	absent := make([]bool, len(at))
	err := filter.Read(ctx, f.turn, localcache.Pick(f.keys, at), absent)
	var rest []int
	for n, i := range at {
		if !absent[n] {
			rest = append(rest, i)
		}
	}
	return rest, err
}

// applyRecents replaces stored edges by newer operations. It returns the indexes of the operations that their databases
// should have applied by now, by database.
func (f *edgeFetch) applyRecents(ctx context.Context, set *trustedSet) [][]int {
	doubtful := make([][]int, len(f.Databases))
	overdue := f.Clock.Time().Add(-f.timing.doubt)
	lastSet := sync.OnceValue(func() reactioncache.Set { return f.sets.Last(context.WithoutCancel(ctx), f.keys[0].User) })
	for i, e := range f.keys {
		a := &f.out[i]
		if set.provesAbsent(e.Item, a) {
			continue
		}
		recent := f.newestRecent(i)
		switch {
		case errors.Is(a.Err, fallback.ErrBusy): // an old state would be a guess
		case a.Err != nil:
			*a = f.lastEdge(i, recent, lastSet())
		case f.sparse && recent.Version == 0 && a.Value.Version == 0:
		case recent.Version <= a.Value.Version:
			f.accept(i)
		case recent.time().Before(overdue):
			a.Value = recent
			database := f.databaseOf(e.Item)
			doubtful[database] = append(doubtful[database], i)
		default:
			a.Value = recent
			f.accept(i)
		}
	}
	return doubtful
}

func (f *edgeFetch) inRecents(i int) bool { return f.recents[i].Err == nil && f.recents[i].Present }

// newestRecent returns the newer of an edge's states in recents and in memory.
func (f *edgeFetch) newestRecent(i int) (recent edge) {
	if f.inRecents(i) {
		recent.CacheValue = f.recents[i].CacheValue
	}
	if last, _, ok := f.edges.Last(f.keys[i]); ok && last.Version >= recent.Version {
		return last
	}
	return recent
}

// accept caches an answer, but not beyond the time at which its lag would make it stale. It does not cache one whose clock may
// have been skipped, since later callers may need that.
func (f *edgeFetch) accept(i int) {
	v := f.out[i].Value
	if v.Version != 0 || !f.skipsClocks {
		v = f.edges.Offer(f.keys[i], v, f.began.Add(min(0, f.timing.blind-f.lags[i])))
	}

	v.stale = !v.erased && f.lags[i] > f.contract.EdgeStaleness && v.time().UnixMicro() < f.bound()
	f.out[i].Value = v
	if !v.stale {
		return
	}
	if err := f.recentsError(i); err != nil {
		f.out[i] = localcache.Answer[edge]{Err: errRecentsUnread(f.keys[i], err)}
	}
}

// recentsError returns the reason why recents may lack an operation that the stored edge lacks too. Likes that were made
// during a failure of the cache are not in it when it returns.
func (f *edgeFetch) recentsError(i int) error {
	last := f.cacheFailure.Load()
	if f.lenient && last != nil && f.began.Sub(last.at) < f.lags[i] {
		return last.err
	}
	return f.recents[i].Err
}

func errRecentsUnread(e likes.Edge, cause error) error {
	return likes.Errorf(likes.ErrUnavailable, "whether the user likes %v is not known, since its database is behind and the cache has failed: %w", e.Item, cause)
}

// doubt reads edges from the database again if the cache has an operation that the database should have applied by now.
// The aggregator may just be lagging, and the cached state is then kept. The cached state is discarded if the user is
// erased or the log has lost the record.
func (f *edgeFetch) doubt(ctx context.Context, database int, at []int) {
	edges := localcache.Pick(f.keys, at)
	before := make([]freshness, len(at))
	for n, e := range edges {
		before[n] = f.databaseFreshness(database, f.group(e.Item))
	}
	rows := make([]store.EdgeAt, len(at))
	err := f.edgeQueues[database].snapshots.Read(ctx, f.turn, edges, rows)
	for n, i := range at {
		row := &rows[n]
		asOf := f.asOf(before[n], f.group(edges[n].Item), valueOf(row.Count))
		switch {
		case errors.Is(err, fallback.ErrBusy):
			f.out[i] = localcache.Answer[edge]{Err: err}
		case err == nil && row.Erased:
			f.out[i].Value = f.edges.Truth(edges[n], edge{erased: true}, f.began)
		case err == nil && lost(f.out[i].Value, row, f.heartbeats[database].edited.Load(), asOf):
			f.out[i].Value = f.edges.Truth(edges[n], edgeOf(row.Register), f.began)
		default:
			f.accept(i)
		}
	}
}

// lost reports whether an operation that is in the cache will never be in the database. That is the case if the database
// has applied the log past the operation's time, and has since begun a new epoch or been edited.
func lost(recent edge, at *store.EdgeAt, edited, asOf int64) bool {
	made := recent.time()
	changed := recent.Epoch < at.Count.Version.Epoch || made.UnixMicro() < edited
	return recent.Version > int64(at.Clock) && changed && made.Add(logged).UnixMicro() < asOf
}
