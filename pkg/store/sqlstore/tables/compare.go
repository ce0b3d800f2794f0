package tables

import (
	"context"
	"slices"
)

// Pager reads the page of rows that follows a key, in key order. Pass a nil key to read the first page. On the
// last page, next is nil. A page may be empty even though more pages follow.
type Pager func(ctx context.Context, after *Row) (rows []Row, next *Row, err error)

// NoRows is the [Pager] of an empty table.
func NoRows(context.Context, *Row) ([]Row, *Row, error) { return nil, nil, nil }

// Pages returns a [Pager] that reads t from r. If last is not nil, the Pager stops after the row with that key.
func (t *Table) Pages(r Reader, last *Row, limit int) Pager {
	return func(ctx context.Context, after *Row) (rows []Row, next *Row, err error) {
		rows, err = r.Scan(ctx, t, after, limit)
		if rows = t.through(rows, last); len(rows) == limit {
			next = new(t.Key(rows[limit-1]))
		}
		return rows, next, err
	}
}

func (t *Table) through(rows []Row, last *Row) []Row {
	return slices.DeleteFunc(rows, func(r Row) bool { return last != nil && t.Compare(r, *last) > 0 })
}

// Where returns a [Pager] that yields only the rows for which keep returns true.
func (p Pager) Where(keep func(Row) bool) Pager {
	return func(ctx context.Context, after *Row) ([]Row, *Row, error) {
		rows, next, err := p(ctx, after)
		return slices.DeleteFunc(rows, func(r Row) bool { return !keep(r) }), next, err
	}
}

// Diff compares the next page of a table in two stores. It calls differ for each key whose rows are
// not equal, with nil for a missing row. It returns how many rows of the source it compared, and
// the key after which to continue, which is nil at the end.
func Diff(ctx context.Context, from, to Pager, t *Table, after *Row, differ func(source, target *Row)) (n int, next *Row, err error) {
	var sides [2][]Row
	for i, read := range []Pager{from, to} {
		var end *Row
		if sides[i], end, err = read(ctx, after); err != nil {
			return 0, nil, err
		}
		if end != nil && (next == nil || t.Compare(*end, *next) < 0) {
			next = end
		}
	}
	source, target := t.through(sides[0], next), t.through(sides[1], next)
	for n = len(source); len(source) > 0 || len(target) > 0; {
		switch {
		case len(target) == 0 || len(source) > 0 && t.Compare(source[0], target[0]) < 0:
			differ(&source[0], nil)
			source = source[1:]
		case len(source) == 0 || t.Compare(source[0], target[0]) > 0:
			differ(nil, &target[0])
			target = target[1:]
		default:
			if source[0] != target[0] {
				differ(&source[0], &target[0])
			}
			source, target = source[1:], target[1:]
		}
	}
	return n, next, nil
}

// Repair adds a put or a delete to b that makes the target row equal the source row. Its arguments come from [Diff].
func (b *Batch) Repair(source, target *Row) {
	if source != nil {
		b.Put = append(b.Put, *source)
	} else {
		b.Delete = append(b.Delete, *target)
	}
}

// Sync compares a whole table in two stores, page by page. It calls the differ callback for each row that differs, and
// the callback may add changes to a batch. After each page, Sync passes that batch to the write callback. With
// [Batch.Repair] as the differ callback, the target becomes an exact copy. Sync returns the number of rows in the source.
func Sync(ctx context.Context, from, to Pager, t *Table, differ func(b *Batch, source, target *Row), write func(Batch) error) (rows int64, err error) {
	for after, more := (*Row)(nil), true; more && err == nil; more = after != nil {
		var n int
		b := Batch{Table: t}
		if n, after, err = Diff(ctx, from, to, t, after, func(source, target *Row) { differ(&b, source, target) }); err == nil {
			rows, err = rows+int64(n), write(b)
		}
	}
	return rows, err
}

// ByKey looks up the keys of the given rows in db, and returns the stored rows by key. The keys must be distinct.
func ByKey(ctx context.Context, db Reader, t *Table, rows []Row) (map[Row]*Row, error) {
	found, err := db.Get(ctx, t, Map(rows, t.Key))
	byKey := make(map[Row]*Row, len(found))
	for i, r := range found {
		byKey[t.Key(r)] = &found[i]
	}
	return byKey, err
}
