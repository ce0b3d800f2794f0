package tables

import (
	"context"
	"slices"

	"likectl/pkg/retry"
	"likectl/pkg/shard"
)

// Databases holds the SQL databases of a service or region, and their slot map.
type Databases struct {
	Stores []Store
	Slots  shard.Map
}

// Put writes each row to the databases in which it belongs. It may be repeated.
func (d Databases) Put(ctx context.Context, t *Table, rows []Row) error {
	parts := make([][]Row, len(d.Stores))
	for _, r := range rows {
		n := 0
		if t.Home == BySlot {
			n = d.Slots.Cluster(t.ItemOf(r))
		}
		parts[n] = append(parts[n], r)
		for n := 1; t.Home == Everywhere && n < len(parts); n++ {
			parts[n] = append(parts[n], t.Replica(r))
		}
	}
	for n, part := range parts {
		if len(part) == 0 {
			continue
		}
		if err := retry.Do(ctx, func() error { return d.Stores[n].Write(ctx, Batch{Table: t, Put: part}) }); err != nil {
			return err
		}
	}
	return nil
}

// Snapshot is one snapshot of each database.
type Snapshot struct {
	Readers []Reader
	slots   shard.Map
}

// Snapshot calls f with a snapshot of each database. The first database's is taken last, so that it has the names and
// the visibility of everything that the others refer to.
func (d Databases) Snapshot(ctx context.Context, f func(Snapshot) error) error {
	last := len(d.Stores) - 1
	if last < 0 {
		return f(Snapshot{slots: d.Slots})
	}
	return d.Stores[last].Snapshot(ctx, func(r Reader) error {
		return Databases{d.Stores[:last], d.Slots}.Snapshot(ctx, func(s Snapshot) error {
			return f(Snapshot{append(s.Readers, r), s.slots})
		})
	})
}

// Walk calls f with every page of a table, from whichever databases have it. It leaves out counts derived from edges,
// and rows of slots that a database no longer owns.
func (s Snapshot) Walk(ctx context.Context, t *Table, f func([]Row) error) error {
	for n, db := range s.Readers {
		err := Walk(ctx, db, t, func(rows []Row) error {
			if t == Erasures {
				if err := s.joinErasures(ctx, rows); err != nil {
					return err
				}
			}
			return f(slices.DeleteFunc(rows, func(r Row) bool {
				return t.Home == BySlot && s.slots.Cluster(t.ItemOf(r)) != n || t == Counters && !CountOf(r).Counter.IsTally()
			}))
		})
		if err != nil || t.Home != BySlot {
			return err
		}
	}
	return nil
}

// joinErasures adds the other databases' progress to a page of the first one's records.
func (s Snapshot) joinErasures(ctx context.Context, page []Row) error {
	for _, db := range s.Readers[1:] {
		others, err := db.Get(ctx, Erasures, page)
		if err != nil {
			return err
		}
		for _, other := range others {
			i, _ := slices.BinarySearchFunc(page, other, Erasures.Compare)
			page[i] = JoinErasures(page[i], other)
		}
	}
	return nil
}
