package logtier

import (
	"context"
	"sync"
	"time"

	"likectl/pkg/cells"
	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/store"
)

// known is the state of an edge and its item before an operation.
type known struct {
	store.EdgeAt
	recent likes.Clock // clock of the newest operation in recents
	liked  bool        // whether the newest operation in recents was a like
	asOf   int64       // time up to which the count is current, in microseconds since 1970
	err    error       // non-nil if the database read failed
	// refused means that the read was rejected because of overload.
	refused bool
}

// snapshots holds one read lane's reusable buffers.
type snapshots struct {
	cells []store.Cell
	parts []int
	at    []store.EdgeAt
	seen  []freshness
}

// readSnapshots calls [Service.snapshot] and reads recents concurrently. A
// database outage is not an error, because the operation can still be appended.
func (s *Service) readSnapshots(ctx context.Context, lane int, edges []likes.Edge, out []known) error {
	m, n := &s.snapshots[lane], len(edges)
	m.cells, m.parts, m.at, m.seen = size(m.cells, n), size(m.parts, n), size(m.at, n), size(m.seen, n)
	clear(m.cells)
	clear(m.at)
	cluster := lane / s.readLanes
	var recents sync.WaitGroup
	if s.CacheGuard.Up() {
		recents.Go(func() { s.recent(ctx, edges, m.cells) })
	}
	for i := range edges {
		if m.parts[i] = s.partition(edges[i]); i > 0 && edges[i].Item == edges[i-1].Item {
			m.seen[i] = m.seen[i-1]
		} else {
			m.seen[i] = s.databaseFreshness(cluster, s.group(edges[i].Item))
		}
	}
	cached, err := s.snapshot(ctx, cluster, edges, m.parts, m.at)
	recents.Wait()
	for i := range out {
		if out[i] = (known{err: err}); err == nil {
			out[i].EdgeAt = m.at[i]
			if m.at[i].NoCount {
				c := cached[store.KeyOf(edges[i])]
				out[i].Count.N, out[i].Count.Version.N, out[i].asOf = c.N, c.Version, c.AsOf
			} else {
				out[i].asOf = s.asOf(m.seen[i], s.group(edges[i].Item), valueOf(m.at[i].Count))
			}
		}
		if c := &m.cells[i]; edges[i].User != 0 && c.Err == nil && c.Present {
			out[i].recent, out[i].liked = likes.Clock(c.Version), c.N != 0
		}
	}
	return nil
}

// snapshot is like edgesAt, but for a large batch it lets the database omit counts that are cached. Such rows have
// NoCount set, and their counts are in the returned map. The cache is read before the database. Otherwise a cached count
// could include a like that is missing from the returned edges.
func (s *Service) snapshot(ctx context.Context, cluster int, edges []likes.Edge, parts []int, out []store.EdgeAt) (map[store.Key]count, error) {
	if _, ok := s.Clusters[cluster].Database.(store.EdgeQuerier); !ok || len(edges) < s.timing.minCached {
		return nil, s.edgesAt(ctx, cluster, edges, parts, out)
	}
	cached, queries := s.cachedCounts(ctx, edges), make([]store.EdgeQuery, len(edges))
	for i, e := range edges {
		_, ok := cached[store.KeyOf(e)]
		queries[i] = store.EdgeQuery{Edge: e, Cached: ok}
	}
	query := func(db Database, ctx context.Context, topic string, qs []store.EdgeQuery, parts []int, out []store.EdgeAt) error {
		return db.(store.EdgeQuerier).QueryEdges(ctx, topic, qs, parts, out) //nolint:forcetypeassert // all databases have the same type
	}
	err := readAt(ctx, s, cluster, queries, parts, out, query,
		func(q store.EdgeQuery) likes.Item { return q.Item }, func(r store.EdgeAt) likes.Epoch { return r.Count.Version.Epoch })
	for i := range out {
		if err == nil && out[i].NoCount && out[i].Count.Version.Epoch != cached[store.KeyOf(edges[i])].Epoch { // the database may have lost commits
			return nil, s.edgesAt(ctx, cluster, edges, parts, out)
		}
	}
	return cached, err
}

// cachedCounts returns the cached counts of the edges' items.
func (s *Service) cachedCounts(ctx context.Context, edges []likes.Edge) map[store.Key]count {
	counts, keys := make(map[store.Key]count, len(edges)), make([]store.Key, 0, len(edges))
	for _, e := range edges {
		if _, again := counts[store.KeyOf(e)]; !again {
			counts[store.KeyOf(e)], keys = count{}, append(keys, store.KeyOf(e))
		}
	}
	answers := make([]near.Answer[count], len(keys))
	missing := s.cached(ctx, keys, answers)
	for i, k := range keys {
		counts[k] = answers[i].Value
	}
	for _, i := range missing {
		delete(counts, keys[i])
	}
	return counts
}

// recent reads the edges' recent operations from the cache. A cache failure
// counts as a miss.
func (s *Service) recent(ctx context.Context, edges []likes.Edge, out []store.Cell) {
	cells.Read(ctx, s.CacheGuard, out, func(ctx context.Context) { s.Recents.Get(ctx, edges, out) })
}

// note is a recent operation, shared with other instances through the cache.
type note struct {
	edge  likes.Edge
	value store.CellValue
}

// tell caches the call's durable operations as recents, so that reads see them at once. Failures are ignored, since the
// operations reach the databases shortly anyway.
func (s *Service) tell(ctx context.Context, c *call, _ []likes.Result) {
	c.notes, c.lanes = c.notes[:0], c.lanes[:0]
	now := time.Now()
	for i := range c.ops {
		o := &c.ops[i]
		if o.Op == likes.Add || o.obsolete {
			continue
		}
		epoch := max(o.known.Count.Version.Epoch, likes.Epoch(s.beats[s.cluster(o.Edge.Item)].epoch.Load()))
		v := edge{CellValue: store.CellValue{Epoch: epoch, Version: int64(o.Fixed), N: number(o.Op == likes.Set)}}
		if o.Op == likes.Set {
			v.since = o.LikedAt.UnixMicro()
		}
		s.edges.Offer(o.Edge, v, now)
		c.notes, c.lanes = append(c.notes, note{o.Edge, v.CellValue}), append(c.lanes, s.partition(o.Edge)%noteLanes)
	}
	if len(c.notes) > 0 && s.CacheGuard.Up() {
		c.noted = size(c.noted, len(c.notes))
		s.notes.Do(ctx, c.notes, c.lanes, c.noted)
	}
}

func (s *Service) note(ctx context.Context, _ int, ns []note, _ []struct{}) error {
	keys, values, errs := make([]store.CellKey, len(ns)), make([]store.CellValue, len(ns)), make([]error, len(ns))
	for i, n := range ns {
		keys[i], values[i] = n.edge, n.value
	}
	began := time.Now()
	_, failed := cells.Ask(ctx, s.CacheGuard, errs, func(ctx context.Context) { s.Recents.Note(ctx, keys, values, errs) })
	if s.hooks.Noted != nil {
		s.hooks.Noted(len(ns), failed, time.Since(began))
	}
	return nil
}
