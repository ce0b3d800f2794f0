package ranges

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// Edges returns the work that passes every page of a store's edges to f, without those of erased users.
func Edges(name string, s tables.EdgeScanner, limit int, f func(context.Context, []store.SlotEdge) error) Work {
	return Work{Name: name, Ranges: 1, Page: func(ctx context.Context, _ int, cursor []byte, t *Totals) ([]byte, error) {
		rs, next, err := s.Scan(ctx, cursor, limit)
		if err != nil {
			return nil, err
		}
		rs = slices.DeleteFunc(rs, func(r store.SlotEdge) bool { return r.Clock == store.Gone })
		t.Rows += int64(len(rs))
		return next, f(ctx, rs)
	}}
}

// Keyed returns work whose cursors are keys of rows.
func Keyed(name string, ranges int, page func(ctx context.Context, n int, after *tables.Row, t *Totals) (next *tables.Row, err error)) Work {
	return Work{Name: name, Ranges: ranges, Page: func(ctx context.Context, n int, cursor []byte, t *Totals) ([]byte, error) {
		var after *tables.Row
		if cursor != nil {
			after = new(tables.Row)
			size, err := binary.Decode(cursor, binary.BigEndian, &after.N)
			if err != nil {
				return nil, fmt.Errorf("the checkpoint of %s is damaged: %w", name, err)
			}
			after.Bytes = string(cursor[size:])
		}
		next, err := page(ctx, n, after, t)
		if err != nil || next == nil {
			return nil, err
		}
		cursor, err = binary.Append(nil, binary.BigEndian, next.N)
		return append(cursor, next.Bytes...), err
	}}
}
