package slots

import (
	"cmp"
	"context"
	"errors"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
)

// walk calls f with every page of rows in the given slots. It keeps the scan position in *at, and calls tick
// before each page.
func walk[Row, Key any](ctx context.Context, read func(context.Context, *shard.Set, Key, int) (store.SlotPage[Row, Key], error),
	of *shard.Set, at *Key, tick func(context.Context) error, f func([]Row) error,
) error {
	for {
		var page store.SlotPage[Row, Key]
		if err := tick(ctx); err != nil {
			return err
		}
		if err := try(ctx, func() (err error) { page, err = read(ctx, of, *at, step); return err }); err != nil {
			return err
		}
		if err := f(page.Rows); err != nil || !page.More {
			return err
		}
		*at = page.Next
	}
}

// pages adapts a scan of edges or counters in the given slots to a [tables.Pager]. The row function converts
// each result. The key function converts a scan position to an edge, and position converts it back.
func pages[Row, Key any](read func(context.Context, *shard.Set, Key, int) (store.SlotPage[Row, Key], error), of *shard.Set,
	row func(Row) tables.Row, key func(Key) likes.Edge, position func(likes.Edge) Key,
) tables.Pager {
	return func(ctx context.Context, after *tables.Row) (_ []tables.Row, next *tables.Row, err error) {
		var page store.SlotPage[Row, Key]
		at := position(tables.EdgeOf(*cmp.Or(after, &tables.Row{})).Edge) // a counter's key is a prefix of an edge's
		if err = try(ctx, func() (err error) { page, err = read(ctx, of, at, step); return err }); page.More {
			next = new(tables.EdgeRow(store.SlotEdge{Edge: key(page.Next)}))
		}
		return tables.Map(page.Rows, row), next, err
	}
}

// syncPlain copies the rows of the given slots, but only in tables that are not updated through the log. If the
// source database is nil, syncPlain deletes those rows from the target database instead. It returns the number of
// rows deleted.
func syncPlain(ctx context.Context, from, to Database, of *shard.Set, tick func(context.Context) error) (removed int64, err error) {
	var source tables.Pager = tables.NoRows
	all := tables.All()
	if from == nil {
		all = append(all, edgeCounts)
	}
	for _, t := range all {
		if t.Home != tables.BySlot || t == tables.Edges || t == tables.Counters || t == tables.Events {
			continue
		}
		if from != nil {
			source = t.Pages(from.Tables(), nil, tables.Page)
		}
		moving := func(r tables.Row) bool { return of.Has(t.ItemOf(r)) }
		_, err := tables.Sync(ctx, source.Where(moving), t.Pages(to.Tables(), nil, tables.Page).Where(moving), t, (*tables.Batch).Repair, func(b tables.Batch) error {
			removed += int64(len(b.Delete))
			return errors.Join(to.Tables().Write(ctx, b), tick(ctx))
		})
		if err != nil {
			return removed, err
		}
	}
	return removed, nil
}
