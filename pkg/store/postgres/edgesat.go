package postgres

import (
	"context"
	"fmt"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var _ store.EdgeQuerier = (*Store)(nil)

// The kinds of rows of edgesAtSQL.
const (
	epochRow = iota
	edgeRow
	counterRow
	offsetRow
	erasureRow
)

// EdgesAt implements [store.Ledger] with one statement.
func (s *Store) EdgesAt(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error {
	queries := make([]store.EdgeQuery, len(edges))
	for i, e := range edges {
		queries[i].Edge = e
	}
	return s.QueryEdges(ctx, topic, queries, partitions, out)
}

// counterRead is a counter that queries name.
type counterRead struct {
	store.Key
	partition int
	// wanted: it is read whatever the edges are. found: it came with an edge.
	wanted, found bool
	n             int64
}

// QueryEdges implements [store.EdgeQuerier] with one statement.
func (s *Store) QueryEdges(ctx context.Context, topic string, qs []store.EdgeQuery, partitions []int, out []store.EdgeAt) error {
	n := len(qs)
	if n == 0 {
		return nil
	}
	order, counterOf, wanted := planQueries(qs, partitions)
	parts := make([]int, len(wanted))
	for i, c := range wanted {
		parts[i] = c.partition
	}
	parts = slices.Compact(slices.Sorted(slices.Values(parts)))
	next := make(map[int]int64, len(parts))
	var epoch likes.Epoch
	err := s.at(ctx, fmt.Sprintf("read %d edges and counts", n), edgesAtStatement, func(p *params) {
		p.text(topic)
		p.int2s(n, func(i int) int16 { return int16(qs[order[i]].Counter) })
		p.int2s(n, func(i int) int16 { return int16(qs[order[i]].Item.Type) })
		p.int8s(n, func(i int) int64 { return int64(qs[order[i]].Item.ID) })
		p.int8s(n, func(i int) int64 { return int64(qs[order[i]].User) })
		encodeKeys(p, len(wanted), func(i int) store.Key { return wanted[i].Key })
		p.int2s(len(parts), func(i int) int16 { return int16(parts[i]) }) //nolint:gosec // of 256
		p.uuids(n, func(i int) [16]byte { return s.hash(qs[i].User) })
		p.int2s(n, func(i int) int16 {
			if c := counterOf[order[i]]; !c.wanted {
				return int16(c.partition) //nolint:gosec // of 256
			}
			return -1
		})
	}, func(on session, v [][]byte) {
		switch at, value := bigint(v[1]), bigint(v[2]); smallint(v[0]) {
		case epochRow: // the first row, also of a second attempt
			epoch = on.epochOf(value)
			clear(out[:n])
			clear(next)
			for _, c := range counterOf {
				c.found, c.n = false, 0
			}
		case edgeRow:
			out[order[at-1]].Register = likes.Register{Liked: boolean(v[3]), Clock: likes.Clock(value), LikedAt: timestamp(v[4])}
			if c := counterOf[order[at-1]]; !c.wanted {
				c.found, c.n, next[c.partition] = true, bigintOrZero(v[5]), bigintOrZero(v[6])
			}
		case counterRow:
			wanted[at-1].n = value
		case offsetRow:
			next[int(at)] = value
		case erasureRow:
			out[at-1] = store.EdgeAt{Erased: qs[at-1].User != 0}
		}
	})
	for i, c := range counterOf {
		out[i].Count = store.CountRow{Version: likes.CountVersion{Epoch: epoch}}
		if out[i].NoCount = !c.wanted && !c.found; !out[i].NoCount {
			out[i].Count.N, out[i].Count.Version.N = c.n, next[c.partition]
		}
	}
	return err
}

// planQueries returns the positions of queries in key order, in which neighbours share index pages,
// the counter of each query, and the counters that are wanted.
func planQueries(qs []store.EdgeQuery, partitions []int) (order []int, counterOf, wanted []*counterRead) {
	order, counterOf = make([]int, len(qs)), make([]*counterRead, len(qs))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return qs[a].Compare(qs[b].Edge) })
	counters := make([]counterRead, 0, len(qs))
	for _, i := range order {
		if k := (store.Key{Counter: qs[i].Counter, Item: qs[i].Item}); len(counters) == 0 || counters[len(counters)-1].Key != k {
			counters = append(counters, counterRead{Key: k, partition: partitions[i]})
		}
		c := &counters[len(counters)-1]
		if counterOf[i] = c; !qs[i].Cached && !c.wanted {
			c.wanted, wanted = true, append(wanted, c)
		}
	}
	return order, counterOf, wanted
}
