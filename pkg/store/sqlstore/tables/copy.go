package tables

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/base/retry"
	"likectl/pkg/store/sharding/shard"
)

// Databases holds the SQL databases of a service or region, and their slot map.
type Databases struct {
	Stores []Store
	Slots  shard.Map
}

// Put writes each row to the databases in which it belongs. Repeating the call is safe.
func (d Databases) Put(ctx context.Context, t *Table, rows []Row) (err error) {
	var layout Layout
	spreadable := slices.Contains(Spreadable(), t)
	if spreadable {
		if layout, err = settledLayout(ctx, d.Stores); err != nil {
			return err
		}
	}

	parts := make([][]Row, len(d.Stores))
	for _, r := range rows {
		n := 0
		if t.Home == BySlot {
			n = d.Slots.Database(t.ItemOf(r))
		} else if spreadable {
			n = layout.Of(t, r)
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
	layout  Layout
}

// Snapshot calls f with a snapshot of each database. The snapshots are taken one after another. Even so, if a row in one
// snapshot refers to a user or item, the snapshots also contain the matching text id and visibility settings.
//
// To ensure this, Snapshot first pauses the writes of items and text ids in all databases except the first. It then takes
// the snapshots, ending with the first database. The writes resume before f is called.
func (d Databases) Snapshot(ctx context.Context, f func(Snapshot) error) error {
	layout, err := settledLayout(ctx, d.Stores)
	if err != nil {
		return err
	}

	var paused []func() error
	resume := func() (err error) {
		for ; len(paused) > 0; paused = paused[1:] {
			err = cmp.Or(err, paused[0]())
		}
		return err
	}
	defer func() { _ = resume() }() // resumes the writes if an error causes an early return
	for n, db := range d.Stores {
		if part, ok := db.(LayoutStore); ok && n > 0 && layout.Divided() {
			end, err := part.PauseWrites(ctx)
			if err != nil {
				return err
			}
			paused = append(paused, end)
		}
	}

	return snapshots(ctx, d.Stores, func(all []Reader) error {
		if err := resume(); err != nil {
			return err
		}
		if now, err := settledLayout(ctx, all); err != nil || now != layout {
			return cmp.Or(err, errMoving)
		}
		return f(Snapshot{all, d.Slots, layout})
	})
}

// snapshots opens a snapshot of each store, from the last to the first.
func snapshots(ctx context.Context, stores []Store, f func([]Reader) error) error {
	last := len(stores) - 1
	if last < 0 {
		return f(nil)
	}
	return stores[last].Snapshot(ctx, func(r Reader) error {
		return snapshots(ctx, stores[:last], func(all []Reader) error { return f(append(all, r)) })
	})
}

// Walk calls f with every page of a table, from whichever databases have it. It leaves out counts derived from edges,
// and rows of slots that a database no longer owns.
func (s Snapshot) Walk(ctx context.Context, t *Table, f func([]Row) error) error {
	return s.read(ctx, Walk, t, f)
}

// Stream is like [Snapshot.Walk], in the order of [Stream].
func (s Snapshot) Stream(ctx context.Context, t *Table, f func([]Row) error) error {
	if t == Erasures { // joinErasures needs sorted pages
		return s.Walk(ctx, t, f)
	}
	return s.read(ctx, Stream, t, f)
}

func (s Snapshot) read(ctx context.Context, walk func(context.Context, Reader, *Table, func([]Row) error) error, t *Table, f func([]Row) error) error {
	spread := s.layout.Divided() && slices.Contains(Spreadable(), t)
	for n, db := range s.Readers {
		err := walk(ctx, db, t, func(rows []Row) error {
			if t == Erasures {
				if err := s.joinErasures(ctx, rows); err != nil {
					return err
				}
			}
			return f(slices.DeleteFunc(rows, func(r Row) bool {
				misplaced := (spread && s.layout.Of(t, r) != n) || (t.Home == BySlot && s.slots.Database(t.ItemOf(r)) != n)
				return misplaced || (t == Counters && !CountOf(r).Counter.IsTally())
			}))
		})
		if err != nil || (t.Home != BySlot && !spread) {
			return err
		}
	}
	return nil
}

// joinErasures updates a page of erasures from the first database with the progress made in the other databases.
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
