package store

import (
	"context"
	"slices"

	"likectl/pkg/likes"
)

// MixedReader reads rows of several counters with one statement.
type MixedReader interface {
	// MixedCounts is like [Edges.Counts], but the keys may belong to different counters.
	MixedCounts(ctx context.Context, keys []Key, out []CountRow) error
	// MixedRegisters is like [Edges.Registers], but the edges may belong to different counters and users.
	MixedRegisters(ctx context.Context, edges []likes.Edge, out []likes.Register) error
}

// PageEdges returns the user's edge for each combination of counter and item. The edges are grouped by counter, which
// is the order that a [likes.PageReader] uses.
func PageEdges(counters []likes.Counter, user likes.UserID, items []likes.Item) []likes.Edge {
	edges := make([]likes.Edge, 0, len(counters)*len(items))
	for _, c := range counters {
		for _, item := range items {
			edges = append(edges, likes.Edge{Counter: c, Item: item, User: user})
		}
	}
	return edges
}

// CountReader is the part of [Edges] that [ReadCounts] needs.
type CountReader interface {
	Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []CountRow) error
}

// RegisterReader is the part of [Edges] that [ReadRegisters] needs.
type RegisterReader interface {
	Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error
}

// ReadCounts reads the count for each key. The keys may belong to different counters. If db is a [MixedReader], this
// takes only one statement.
func ReadCounts(ctx context.Context, db CountReader, keys []Key, out []CountRow) error {
	if mixed, ok := db.(MixedReader); ok && slices.ContainsFunc(keys, func(k Key) bool { return k.Counter != keys[0].Counter }) {
		return mixed.MixedCounts(ctx, keys, out)
	}
	return byCounter(out[:len(keys)], func(i int) Key { return keys[i] }, func(c likes.Counter, items []likes.Item, out []CountRow) error {
		return db.Counts(ctx, c, items, out)
	})
}

// ReadRegisters reads edges of one user, with one statement if db is a [MixedReader].
func ReadRegisters(ctx context.Context, db RegisterReader, edges []likes.Edge, out []likes.Register) error {
	if mixed, ok := db.(MixedReader); ok && slices.ContainsFunc(edges, func(e likes.Edge) bool { return e.Counter != edges[0].Counter }) {
		return mixed.MixedRegisters(ctx, edges, out)
	}
	return byCounter(out[:len(edges)], func(i int) Key { return KeyOf(edges[i]) }, func(c likes.Counter, items []likes.Item, out []likes.Register) error {
		return db.Registers(ctx, c, edges[0].User, items, out)
	})
}

// byCounter fills out with one call of read for each counter.
func byCounter[T any](out []T, key func(int) Key, read func(likes.Counter, []likes.Item, []T) error) error {
	var counters []likes.Counter
	for i := range out {
		if c := key(i).Counter; !slices.Contains(counters, c) {
			counters = append(counters, c)
		}
	}
	for _, c := range counters {
		items, at := make([]likes.Item, 0, len(out)), make([]int, 0, len(out))
		for i := range out {
			if k := key(i); k.Counter == c {
				items, at = append(items, k.Item), append(at, i)
			}
		}
		rows := make([]T, len(items))
		if err := read(c, items, rows); err != nil {
			return err
		}
		for n, i := range at {
			out[i] = rows[n]
		}
	}
	return nil
}
