package slots

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// walk calls f with every page of the slots' rows, and advances the key at. It calls tick before each page.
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

// syncPlain copies the slots' rows of the tables that the log does not update. Without a source it deletes them. It
// returns the number of rows removed.
func syncPlain(ctx context.Context, from, to Database, of *shard.Set, tick func(context.Context) error) (removed int64, err error) {
	type plain interface{ Tables() tables.Store }
	var source tables.Reader = noRows{}
	all := tables.All()
	if _, ok := to.(countDatabase); ok && from == nil {
		all = append(all, edgeCounts)
	}
	for _, t := range all {
		if t.Home != tables.BySlot || t == tables.Edges || t == tables.Counters || t == tables.Events {
			continue
		}
		db, readable := from.(plain)
		target, writable := to.(plain)
		if !writable || !readable && from != nil {
			return removed, fmt.Errorf("a database has no method Tables, which moving %s needs", t.Name)
		} else if readable {
			source = db.Tables()
		}
		for after, more := (*tables.Row)(nil), true; more; more = after != nil {
			b := tables.Batch{Table: t}
			_, after, err = tables.Diff(ctx, source, target.Tables(), t, after, func(want, has *tables.Row) {
				if of[shard.Slot(t.ItemOf(*cmp.Or(want, has)))] {
					b.Repair(want, has)
				}
			})
			if err := errors.Join(err, target.Tables().Write(ctx, b), tick(ctx)); err != nil {
				return removed, err
			}
			removed += int64(len(b.Delete))
		}
	}
	return removed, nil
}

type noRows struct{ tables.Reader }

func (noRows) Scan(context.Context, *tables.Table, *tables.Row, int) ([]tables.Row, error) {
	return nil, nil
}
