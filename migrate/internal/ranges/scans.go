package ranges

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// divisible is an edge store that can be scanned in parts, such as Cassandra's token ranges.
type divisible interface {
	Part(n, of int) store.Registers
}

// Equal returns n numbered ranges that have no key bounds.
func Equal(n int) []Range {
	all := make([]Range, n)
	for i := range all {
		all[i] = Range{Part: i, Parts: n}
	}
	return all
}

// ByToken returns a [Work.Divide] function that splits an edge store into token ranges, or nil if the store cannot be split.
func ByToken(edges any) func(context.Context, int) ([]Range, error) {
	if _, ok := edges.(divisible); !ok {
		return nil
	}
	return func(_ context.Context, n int) ([]Range, error) { return Equal(n), nil }
}

// PartOf returns the part of an edge store that a range of [ByToken] stands for.
func PartOf(s store.Registers, r Range) store.Registers {
	if d, ok := s.(divisible); ok && r.Parts > 1 {
		return d.Part(r.Part, r.Parts)
	}
	return s
}

// Edges returns the work that passes every page of a store's edges to f. It skips the edges of erased users.
func Edges(name string, s tables.EdgeScanner, limit int, f func(context.Context, []store.SlotEdge) error) Work {
	return Work{Name: name, Divide: ByToken(s), Page: func(ctx context.Context, r Range, t *Totals) ([]byte, error) {
		part := s
		if registers, ok := s.(store.Registers); ok {
			part = PartOf(registers, r)
		}
		rs, next, err := part.Scan(ctx, r.Cursor, limit)
		if err != nil {
			return nil, err
		}
		rs = slices.DeleteFunc(rs, func(r store.SlotEdge) bool { return r.Clock == store.Gone })
		t.Rows += int64(len(rs))
		return next, f(ctx, rs)
	}}
}

// Rows returns the work that passes every page of a table to f. Each row is read from the database that owns it.
func Rows(d tables.Databases, t *tables.Table, limit int, f func(context.Context, []tables.Row) error) Work {
	if t.Home != tables.BySlot {
		d.Stores = d.Stores[:1]
	}
	samples := tables.Map(d.Stores, func(s tables.Store) Sample { return SampleOf(s, t) })
	return Keyed(t.Name, samples, func(ctx context.Context, k Keys, sum *Totals) (*tables.Row, error) {
		owned := func(r tables.Row) bool { return t.Home != tables.BySlot || d.Slots.Database(t.ItemOf(r)) == k.Source }
		rows, next, err := t.Pages(d.Stores[k.Source], k.Last, limit).Where(owned)(ctx, k.After)
		if sum.Rows += int64(len(rows)); err != nil {
			return nil, err
		}
		return next, f(ctx, rows)
	})
}

// Sample returns up to about n keys of a source, in order. If it returns no keys, the source is not divided.
type Sample func(ctx context.Context, n int) ([]tables.Row, error)

// The bounds of ranges are chosen from sampleSize keys, with at least minSampled for each range.
const sampleSize, minSampled = 20_000, 10

// SampleOf returns a [Sample] for a table. The sample is empty if the store does not support sampling.
func SampleOf(s tables.Reader, t *tables.Table) Sample {
	return func(ctx context.Context, n int) (keys []tables.Row, err error) {
		if db, ok := s.(interface {
			SampleKeys(context.Context, *tables.Table, int) ([]tables.Row, error)
		}); ok {
			keys, err = db.SampleKeys(ctx, t, n)
		}
		slices.SortFunc(keys, t.Compare)
		return keys, err
	}
}

// Keys is the part of a range that has not been scanned yet: the keys above After, up to and including Last. A nil bound
// means that there is no limit on that side.
type Keys struct {
	Range
	After, Last *tables.Row
}

// Keyed returns work that scans each source in key order, using row keys as cursors.
func Keyed(name string, sources []Sample, page func(context.Context, Keys, *Totals) (next *tables.Row, err error)) Work {
	return Work{
		Name:   name,
		Divide: func(ctx context.Context, n int) ([]Range, error) { return byKey(ctx, sources, n) },
		Page: func(ctx context.Context, r Range, t *Totals) ([]byte, error) {
			after, err1 := decode(r.Cursor)
			last, err2 := decode(r.Last)
			if err := errors.Join(err1, err2); err != nil {
				return nil, fmt.Errorf("the checkpoint of %s is damaged: %w", name, err)
			}
			next, err := page(ctx, Keys{r, after, last}, t)
			if err != nil || next == nil {
				return nil, err
			}
			return encode(*next), nil
		},
	}
}

func byKey(ctx context.Context, sources []Sample, n int) (all []Range, err error) {
	for source, sample := range sources {
		var keys []tables.Row
		parts := (n + len(sources) - 1) / len(sources)
		if parts > 1 {
			if keys, err = sample(ctx, sampleSize); err != nil {
				return nil, err
			}
		}
		var bound []byte
		for i, r := range Equal(max(1, min(parts, len(keys)/minSampled))) {
			if r.Source, r.Cursor = source, bound; i+1 < r.Parts {
				r.Last = encode(keys[(i+1)*len(keys)/r.Parts-1])
			}
			all, bound = append(all, r), r.Last
		}
	}
	return all, nil
}

func encode(key tables.Row) []byte {
	b, _ := binary.Append(nil, binary.BigEndian, key.N) // cannot fail for a fixed-size value
	return append(b, key.Bytes...)
}

func decode(b []byte) (*tables.Row, error) {
	if b == nil {
		return nil, nil
	}
	var key tables.Row
	size, err := binary.Decode(b, binary.BigEndian, &key.N)
	key.Bytes = string(b[size:])
	return &key, err
}
