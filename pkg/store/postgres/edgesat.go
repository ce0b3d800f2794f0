package postgres

import (
	"context"
	"fmt"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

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
	n := len(edges)
	if n == 0 {
		return nil
	}
	// In key order, neighbours share index pages and counters.
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return edges[a].Compare(edges[b]) })
	keys, counterOf := make([]store.Key, 0, n), make([]int, n)
	for _, i := range order {
		if k := (store.Key{Counter: edges[i].Counter, Item: edges[i].Item}); len(keys) == 0 || keys[len(keys)-1] != k {
			keys = append(keys, k)
		}
		counterOf[i] = len(keys) - 1
	}
	parts := slices.Compact(slices.Sorted(slices.Values(partitions[:n])))
	counts, next := make([]int64, len(keys)), make(map[int]int64, len(parts))
	var epoch likes.Epoch
	err := s.at(ctx, fmt.Sprintf("read %d edges and counts", n), edgesAtStatement, func(p *params) {
		p.text(topic)
		p.int2s(n, func(i int) int16 { return int16(edges[order[i]].Counter) })
		p.int2s(n, func(i int) int16 { return int16(edges[order[i]].Item.Type) })
		p.int8s(n, func(i int) int64 { return int64(edges[order[i]].Item.ID) })
		p.int8s(n, func(i int) int64 { return int64(edges[order[i]].User) })
		p.int2s(len(keys), func(i int) int16 { return int16(keys[i].Counter) })
		p.int2s(len(keys), func(i int) int16 { return int16(keys[i].Item.Type) })
		p.int8s(len(keys), func(i int) int64 { return int64(keys[i].Item.ID) })
		p.int2s(len(parts), func(i int) int16 { return int16(parts[i]) }) //nolint:gosec // of 256
		p.uuids(n, func(i int) [16]byte { return s.hash(edges[i].User) })
	}, func(on session, v [][]byte) {
		switch at, value := bigint(v[1]), bigint(v[2]); smallint(v[0]) {
		case epochRow: // the first row, also of a second attempt
			epoch = on.epochOf(value)
			clear(out[:n])
			clear(counts)
			clear(next)
		case edgeRow:
			out[order[at-1]].Register = likes.Register{Liked: boolean(v[3]), Clock: likes.Clock(value), LikedAt: timestamp(v[4])}
		case counterRow:
			counts[at-1] = value
		case offsetRow:
			next[int(at)] = value
		case erasureRow:
			out[at-1] = store.EdgeAt{Erased: edges[at-1].User != 0}
		}
	})
	for i := range edges {
		out[i].Count = store.CountRow{N: counts[counterOf[i]], Version: likes.CountVersion{Epoch: epoch, N: next[partitions[i]]}}
	}
	return err
}
