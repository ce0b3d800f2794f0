package postgres

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
)

// SampleKeys returns the keys of about n rows from random pages of a table.
func (ts tableStore) SampleKeys(ctx context.Context, t *tables.Table, n int) ([]tables.Row, error) {
	total, err := ts.Estimate(ctx, t)
	if err != nil {
		return nil, err
	}
	// The query needs a limit, because it samples too many rows if the estimate is too low.
	query := fmt.Sprintf("select %s from %s tablesample system ($1::real) limit %d", tables.Names("", t.KeyColumns()), t.Name, 4*n)
	return ts.rows(ctx, "sample "+t.Name, query, []any{min(100, 100*float32(n)/float32(max(total, 1)))})
}

// SlotPages returns a pager over the rows of t that belong to the given slots. The rows are filtered on the server.
func (r tableReader) SlotPages(t *tables.Table, of *shard.Set) tables.Pager {
	return func(ctx context.Context, after *tables.Row) (rows []tables.Row, next *tables.Row, err error) {
		err = r.read(ctx, "scan the "+t.Name+" of slots", func(tx pgx.Tx) error {
			page, err := scanSlots(ctx, tx, t, of, *cmp.Or(after, &tables.Row{Bytes: string(make([]byte, len(likes.EventID{})))}), tables.Page)
			if rows, next = page.Rows, nil; page.More {
				next = &page.Next
			}
			return err
		})
		return rows, next, err
	}
}
