package tables

import (
	"context"
	"slices"
)

// Diff compares the next page of a table in two stores. It calls differ for each key whose rows are
// not equal, with nil for a missing row. It returns how many rows of the source it compared, and
// the key after which to continue, which is nil at the end.
func Diff(ctx context.Context, from, to Reader, t *Table, after *Row, differ func(source, target *Row)) (n int, next *Row, err error) {
	var sides [2][]Row
	for i, r := range []Reader{from, to} {
		if sides[i], err = r.Scan(ctx, t, after, Page); err != nil {
			return 0, nil, err
		}
		if len(sides[i]) == Page && (next == nil || t.Compare(sides[i][Page-1], *next) < 0) {
			next = new(t.Key(sides[i][Page-1]))
		}
	}
	beyond := func(r Row) bool { return next != nil && t.Compare(r, *next) > 0 }
	source, target := slices.DeleteFunc(sides[0], beyond), slices.DeleteFunc(sides[1], beyond)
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

// Repair adds the write that removes a difference found by [Diff].
func (b *Batch) Repair(source, target *Row) {
	if source != nil {
		b.Put = append(b.Put, *source)
	} else {
		b.Delete = append(b.Delete, *target)
	}
}
