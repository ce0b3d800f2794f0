package tier4

import (
	"context"
	"slices"
	"sync"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/tier4/bloomfilter"
)

// CountsAt implements [store.Ledger]. A key may name a shard.
func (l *Ledger) CountsAt(ctx context.Context, topic string, keys []store.Key, partitions []int, out []store.CountRow) error {
	var parts set[int]
	for _, p := range partitions[:len(keys)] {
		parts.add(p)
	}
	snap, err := l.ReadCounts(ctx, store.CountQuery{Topic: topic, Keys: keys, Partitions: parts.list})
	for i := 0; err == nil && i < len(keys); i++ {
		out[i] = rowOf(&snap, i, parts.at[partitions[i]])
	}
	return err
}

func rowOf(s *store.CountSnapshot, key, partition int) store.CountRow {
	c := s.Counts[key]
	return store.CountRow{N: c.N, Version: likes.CountVersion{Epoch: s.Epoch, N: c.Version}, OwnVersion: true, Next: s.Next[partition]}
}

// lookup holds the state of one edge during a call to EdgesAt.
type lookup struct {
	likes.Edge
	partition int
	out       *store.EdgeAt
	// seen is the edge's newest known register. It is valid only if the read field is true.
	seen   likes.Register
	read   bool
	filter bloomfilter.Answer
}

func lookupsOf(edges []likes.Edge, partitions []int, out func(i int) *store.EdgeAt) []*lookup {
	values, all := make([]lookup, len(edges)), make([]*lookup, len(edges))
	for i, e := range edges {
		values[i], all[i] = lookup{Edge: e, partition: partitions[i], out: out(i)}, &values[i]
	}
	return all
}

func edgesOf(lookups []*lookup) []likes.Edge {
	edges := make([]likes.Edge, len(lookups))
	for i, e := range lookups {
		edges[i] = e.Edge
	}
	return edges
}

// EdgesAt implements [store.Ledger]. Each edge must be consistent with its count, although the two are in different
// stores. EdgesAt therefore reads the edge store, then a database snapshot with counts and redo records, then the edge
// store again.
//
// The first read, combined with the redo record, gives the oldest state that an edge can have had at the snapshot. The
// second read gives the newest. If the two states differ, EdgesAt tries again for that item. It skips the edge store if
// the Bloom filter proves that an edge did not exist at the snapshot.
func (l *Ledger) EdgesAt(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error {
	all := lookupsOf(edges, partitions, func(i int) *store.EdgeAt { return &out[i] })
	todo := slices.Clone(all)
	l.consult(ctx, todo, func(e *lookup) bool { return e.User != 0 })
	first := slices.DeleteFunc(slices.Clone(todo), func(e *lookup) bool { return e.User == 0 || e.filter.Lacks() })
	if _, err := l.reread(ctx, first); err != nil {
		return err
	}
	for len(todo) > 0 {
		unsure, err := l.snapshot(ctx, topic, todo, func() {})
		if err != nil {
			return err
		}
		moved, err := l.reread(ctx, unsure)
		if err != nil {
			return err
		}
		todo = slices.DeleteFunc(todo, func(e *lookup) bool { return !moved[store.KeyOf(e.Edge)] })
	}
	var users, read int64
	for i := range all {
		users, read = users+one(all[i].User != 0), read+one(all[i].read)
	}
	l.cfg.Looked(ForWrite, int(users-read), int(read))
	return nil
}

// Screen is like EdgesAt for the edges that the Bloom filter rules out. It reads the filter and the database at the same
// time, and never the edge store.
func (l *Ledger) Screen(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.ScreenedEdge) error {
	all := lookupsOf(edges, partitions, func(i int) *store.EdgeAt { return &out[i].EdgeAt })
	var filter sync.WaitGroup
	filter.Go(func() { l.consult(ctx, all, func(e *lookup) bool { return e.User != 0 }) })
	unsure, err := l.snapshot(ctx, topic, all, filter.Wait)
	if err != nil {
		return err
	}
	filtered := 0
	for i, e := range all {
		if out[i].MayExist = len(unsure) > 0 && unsure[0] == e; out[i].MayExist {
			unsure = unsure[1:]
		} else if e.User != 0 {
			filtered++
		}
	}
	l.cfg.Looked(ForWrite, filtered, 0)
	return nil
}

// StoredEdges is like EdgesAt, but an edge may be newer than its count. One read of the edge store is then enough: a
// committed write that has left the redo record is already there.
func (l *Ledger) StoredEdges(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error {
	all := lookupsOf(edges, partitions, func(i int) *store.EdgeAt { return &out[i] })
	for _, e := range all {
		e.read = true // asks for the redo records
	}
	unsure, err := l.snapshot(ctx, topic, all, func() {})
	if err == nil {
		_, err = l.reread(ctx, unsure)
	}
	for _, e := range unsure {
		e.out.Register = e.seen
	}
	return err
}

// snapshot reads counts and redo records from the database, and combines them with the registers read so far. It returns
// the lookups whose results must be confirmed by reading the edge store again.
func (l *Ledger) snapshot(ctx context.Context, topic string, todo []*lookup, awaitFilter func()) (unsure []*lookup, err error) {
	var keys set[store.Key]
	var parts set[int]
	q := store.CountQuery{Topic: topic, Users: make([]likes.UserID, len(todo))}
	for i, e := range todo {
		keys.add(store.KeyOf(e.Edge))
		parts.add(e.partition)
		q.Users[i], q.Redo = e.User, q.Redo || e.read
	}
	q.Keys, q.Partitions = keys.list, parts.list
	snap, err := l.ReadCounts(ctx, q)
	if awaitFilter(); err != nil {
		return nil, err
	}
	absent := func(e *lookup) bool { return e.filter.Absent(l.filterEpoch(&snap), snap.Next[parts.at[e.partition]]) }
	// Check the Bloom filter again if a window has committed since the filter was read.
	l.consult(ctx, todo, func(e *lookup) bool { return !e.read && e.filter.Lacks() && !absent(e) })
	for i, e := range todo {
		p := parts.at[e.partition]
		*e.out = store.EdgeAt{Count: rowOf(&snap, keys.at[store.KeyOf(e.Edge)], p), Erased: snap.ErasureStates[i] != store.NotErased}
		if e.User == 0 || e.out.Erased || !e.read && absent(e) {
			continue
		}
		e.seen = redo(snap.Redo[p]).over(e.Edge, e.seen)
		e.out.Register, unsure = e.seen, append(unsure, e)
	}
	return unsure, nil
}

// reread reads the registers again, and returns the counters whose registers
// changed or were read for the first time.
func (l *Ledger) reread(ctx context.Context, some []*lookup) (moved map[store.Key]bool, err error) {
	now, err := l.get(ctx, edgesOf(some))
	if err != nil {
		return nil, err
	}
	moved = map[store.Key]bool{}
	for i, e := range some {
		var changed bool
		if e.seen, changed = newer(e.seen, now[i]); changed || !e.read {
			e.read, moved[store.KeyOf(e.Edge)] = true, true
		}
	}
	return moved, nil
}

// Registers is like [store.Edges.Registers], but may miss the latest window.
func (l *Ledger) Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	return l.ReadByUser(ctx, store.PageEdges([]likes.Counter{c}, user, items), out)
}

// EdgeStoreUp reports whether the edge store's circuit breaker lets calls through.
func (l *Ledger) EdgeStoreUp() bool { return l.cfg.Breaker.Up() }

// ReadByUser is like Registers for any edges. It makes a query for each user and counter.
func (l *Ledger) ReadByUser(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	l.cfg.Looked(ForRead, 0, len(edges))
	found, err := l.getByUser(ctx, edges)
	copy(out, found)
	return err
}

func (l *Ledger) byItem(ctx context.Context, k store.Key, after likes.UserID, limit int) (rs []store.SlotEdge, more bool, err error) {
	err = l.ask(ctx, func(ctx context.Context, r store.Registers) (err error) {
		rs, more, err = r.ByItem(ctx, k, after, limit)
		return err
	})
	return rs, more, err
}

func (l *Ledger) byUser(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) (rs []store.SlotEdge, err error) {
	err = l.ask(ctx, func(ctx context.Context, r store.Registers) (err error) {
		rs, err = r.ByUser(ctx, c, user, after, limit)
		return err
	})
	return rs, err
}

func appendLiked(page []likes.Member, rs []store.SlotEdge) []likes.Member {
	for _, r := range rs {
		if r.Liked {
			page = append(page, likes.Member{Edge: r.Edge, LikedAt: r.LikedAt})
		}
	}
	return page
}
