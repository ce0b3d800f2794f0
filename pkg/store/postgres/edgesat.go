package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// These values tell edgesAtSQL which data to return for an edge even if the edge is not stored.
const (
	wantsCount = iota + 1
	wantsOffsetToo
)

// EdgesAt implements [store.Ledger] with one statement.
func (s *Store) EdgesAt(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error {
	n := len(edges)
	if n == 0 {
		return nil
	}

	// Sort by user, as the index of edges by user does, so that successive lookups share the upper pages of that index.
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(edges[a].User, edges[b].User) })

	var epoch likes.Epoch
	wants := wanted(edges, partitions)
	counts := map[store.Key]int64{}
	next := map[int]int64{} // the next offset of each partition
	err := s.at(ctx, fmt.Sprintf("read %d edges and counts", n), edgesAtStatement, func(p *params) {
		p.text(topic)
		encodeKeys(p, n, func(i int) store.Key { return store.KeyOf(edges[order[i]]) })
		p.int8s(n, func(i int) int64 { return int64(edges[order[i]].User) })
		p.int2s(n, func(i int) int16 { return int16(partitions[order[i]]) }) //nolint:gosec // partition numbers fit in 16 bits
		p.int2s(n, func(i int) int16 { return wants[order[i]] })
		p.uuids(n, func(i int) [16]byte { return s.hash(edges[order[i]].User) })
	}, func(on session, v [][]byte) {
		i := order[bigint(v[0])-1]
		clock, erased, count, offset := v[2], v[5], v[6], v[7]
		if i == order[0] { // the first row of an attempt, so discard earlier results
			epoch = on.epochOf(bigint(v[1]))
			clear(out[:n])
			clear(counts)
			clear(next)
		}

		if erased != nil {
			out[i].Erased = edges[i].User != 0
		} else if clock != nil {
			out[i].Register = likes.Register{Liked: boolean(v[3]), Clock: likes.Clock(bigint(clock)), LikedAt: timestamp(v[4])}
		}
		if count != nil {
			counts[store.KeyOf(edges[i])] = bigint(count)
		}
		if offset != nil {
			next[partitions[i]] = bigint(offset)
		}
	})

	// Edges of the same counter get the same count, and those of the same partition the same offset.
	for i := range edges {
		count, read := counts[store.KeyOf(edges[i])]
		out[i].Count = store.CountRow{N: count, Version: likes.CountVersion{Epoch: epoch}}
		if read {
			out[i].Count.Version.N = next[partitions[i]]
		}
	}
	return err
}

// wanted returns, for each edge, whether edgesAtSQL should also read the item's count and the partition's offset.
// Each count and each offset is requested only once.
func wanted(edges []likes.Edge, partitions []int) []int16 {
	wants := make([]int16, len(edges))
	counts := map[store.Key]bool{}
	offsets := map[int]bool{}
	for i, e := range edges {
		switch k := store.KeyOf(e); {
		case !offsets[partitions[i]]:
			wants[i], counts[k], offsets[partitions[i]] = wantsOffsetToo, true, true
		case !counts[k]:
			wants[i], counts[k] = wantsCount, true
		}
	}
	return wants
}
