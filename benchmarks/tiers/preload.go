package main

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/benchmarks/runner"
	"likectl/pkg/likes"
)

// activeUsers is the number of users who call has_liked. Their ids start at 1.
const activeUsers = 1000

func edge(item, user int64) likes.Edge {
	return likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(item)}, User: likes.UserID(user)}
}

// population yields the likes with which every tier starts. Every item has at least one like. Each active user likes
// 20 to 200 items, including at least one of the items 1 to 50.
func population(yield func(likes.Edge) bool) {
	pick, liked := runner.SeededPicker(runner.Spread, 1), map[int64]bool{}
	for user := int64(1); user <= activeUsers; user++ {
		own := map[int64]bool{1 + user%pageSize: true}
		for n := 20 + pick.IntN(181); len(own) < n; {
			own[pick.Item()] = true
		}
		for item := range own {
			if liked[item] = true; !yield(edge(item, user)) {
				return
			}
		}
	}
	for item := int64(1); item <= runner.SpreadItems; item++ {
		if !liked[item] && !yield(edge(item, activeUsers+1+item/100)) {
			return
		}
	}
}

// fill writes the initial edges directly to the stores, which is many times faster than an import.
func (s *system) fill(ctx context.Context) (err error) {
	if s.tier < 4 {
		s.edges, err = copyEdges(ctx, s.pools[0], s.preload)
	} else {
		s.edges, err = s.putEdges(ctx)
	}
	if err != nil {
		return err
	}
	s.preload = nil
	return s.pg[0].Do(ctx, s.name, "vacuum analyze", "checkpoint")
}

// preloaded is the state of every preloaded edge.
var preloaded = func() likes.Register {
	at := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	return likes.Register{Liked: true, Clock: likes.ClockAt(at, 1), LikedAt: at}
}()

// copier is a connection or a pool.
type copier interface {
	CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error)
}

// copyEdges fills the tables of tiers 1 to 3 with COPY.
func copyEdges(ctx context.Context, to copier, edges iter.Seq[likes.Edge]) (int64, error) {
	next, stop := iter.Pull(edges)
	defer stop()
	counts, row := map[int64]int64{}, []any{nil, nil, int64(preloaded.Clock), preloaded.LikedAt, int16(1), int16(1), true, false}
	n, err := to.CopyFrom(ctx, pgx.Identifier{"edges"}, []string{"item_id", "user_id", "clock", "liked_at", "counter", "item_type", "liked", "was"},
		pgx.CopyFromFunc(func() ([]any, error) {
			e, ok := next()
			if !ok {
				return nil, nil
			}
			counts[int64(e.Item.ID)]++
			row[0], row[1] = int64(e.Item.ID), int64(e.User)
			return row, nil
		}))
	if err != nil {
		return 0, err
	}
	return n, copyCounts(ctx, to, "counters", counts, []string{"counter", "item_type", "version"}, 1, 1, 1)
}

// copyCounts inserts one row for each item into a table, with the item's count. The given extra columns have the same
// values in every row.
func copyCounts(ctx context.Context, to copier, table string, counts map[int64]int64, columns []string, values ...any) error {
	items := slices.Sorted(maps.Keys(counts))
	_, err := to.CopyFrom(ctx, pgx.Identifier{table}, append([]string{"item_id", "count"}, columns...),
		pgx.CopyFromSlice(len(items), func(i int) ([]any, error) { return append([]any{items[i], counts[items[i]]}, values...), nil }))
	return err
}
