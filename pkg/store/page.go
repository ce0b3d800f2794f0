package store

import (
	"context"
	"slices"

	"likectl/pkg/likes"
)

// MixedReader reads rows of several counters with one statement.
type MixedReader interface {
	// MixedCounts is [Edges.Counts] for any counters.
	MixedCounts(ctx context.Context, keys []Key, out []CountRow) error
	// MixedRegisters is [Edges.Registers] for any edges.
	MixedRegisters(ctx context.Context, edges []likes.Edge, out []likes.Register) error
}

// PageKeys checks the arguments of [likes.PageReader.PageCounts], and returns the keys in the order of its answers.
func PageKeys(counters []likes.Counter, items []likes.Item) ([]Key, error) {
	keys := make([]Key, 0, len(counters)*len(items))
	for _, c := range counters {
		if err := likes.CheckCounts(c, items); err != nil {
			return nil, err
		}
		for _, item := range items {
			keys = append(keys, Key{Counter: c, Item: item})
		}
	}
	return keys, nil
}

// PageEdges is [PageKeys] for [likes.PageReader.PageHas].
func PageEdges(counters []likes.Counter, user likes.UserID, items []likes.Item) ([]likes.Edge, error) {
	edges := make([]likes.Edge, 0, len(counters)*len(items))
	for _, c := range counters {
		if err := likes.CheckHas(c, user, items); err != nil {
			return nil, err
		}
		for _, item := range items {
			edges = append(edges, likes.Edge{Counter: c, Item: item, User: user})
		}
	}
	return edges, nil
}

// CountReader is the part of [Edges] that [ReadCounts] needs.
type CountReader interface {
	Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []CountRow) error
}

// RegisterReader is the part of [Edges] that [ReadRegisters] needs.
type RegisterReader interface {
	Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error
}

// ReadCounts reads counts of any counters, with one statement if db is a [MixedReader].
func ReadCounts(ctx context.Context, db CountReader, keys []Key, out []CountRow) error {
	if mixed, ok := db.(MixedReader); ok && slices.ContainsFunc(keys, func(k Key) bool { return k.Counter != keys[0].Counter }) {
		return mixed.MixedCounts(ctx, keys, out)
	}
	for _, r := range runsOf(len(keys), func(i int) Key { return keys[i] }) {
		if err := db.Counts(ctx, r.counter, r.items, out[r.from:][:len(r.items)]); err != nil {
			return err
		}
	}
	return nil
}

// ReadRegisters reads edges of one user, with one statement if db is a [MixedReader].
func ReadRegisters(ctx context.Context, db RegisterReader, edges []likes.Edge, out []likes.Register) error {
	if mixed, ok := db.(MixedReader); ok && slices.ContainsFunc(edges, func(e likes.Edge) bool { return e.Counter != edges[0].Counter }) {
		return mixed.MixedRegisters(ctx, edges, out)
	}
	for _, r := range runsOf(len(edges), func(i int) Key { return KeyOf(edges[i]) }) {
		if err := db.Registers(ctx, r.counter, edges[0].User, r.items, out[r.from:][:len(r.items)]); err != nil {
			return err
		}
	}
	return nil
}

// counterRun is a run of consecutive keys of one counter.
type counterRun struct {
	counter likes.Counter
	from    int
	items   []likes.Item
}

func runsOf(n int, key func(int) Key) (runs []counterRun) {
	items := make([]likes.Item, n)
	for i := range n {
		k := key(i)
		if items[i] = k.Item; i == 0 || runs[len(runs)-1].counter != k.Counter {
			runs = append(runs, counterRun{counter: k.Counter, from: i})
		}
		last := &runs[len(runs)-1]
		last.items = items[last.from : i+1]
	}
	return runs
}
