package regionsync

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

func seededTables(bySlot bool) []*tables.Table {
	return tables.Where(func(t *tables.Table) bool { return t.Regions == tables.Seeded && (t.Home == tables.BySlot) == bySlot })
}

// seeding returns the work that copies the [tables.Seeded] tables that are not divided by slot. An unfinished erasure is
// copied as unfinished, so the servers of the joining region carry it out.
func seeding(own, home *tier5.Stores) ranges.Work {
	return ranges.Work{Page: func(ctx context.Context, _ ranges.Range, sum *ranges.Totals) ([]byte, error) {
		return nil, databasesOf(home).Snapshot(ctx, func(s tables.Snapshot) error {
			for _, t := range seededTables(false) {
				if err := s.Walk(ctx, t, func(rows []tables.Row) error { return putSeeded(ctx, databasesOf(own), t, rows, sum) }); err != nil {
					return err
				}
			}
			return nil
		})
	}}
}

func putSeeded(ctx context.Context, to tables.Databases, t *tables.Table, rows []tables.Row, sum *ranges.Totals) error {
	if t == tables.Counters || t == tables.Erasures {
		sum.Rows += int64(len(rows))
	}
	return to.Put(ctx, t, tables.Map(rows, t.Replica))
}

// rangesPerDatabase limits how many parts the copy of one database is split into. It is small because each part needs a
// full table scan: the rows are not indexed by slot.
const rangesPerDatabase = 4

// seedingSlots returns the work that copies the [tables.Seeded] tables that are divided by slot.
//
// A tally and the ids of its events must come from the same snapshot. When the mirror later delivers an event, the ids
// show whether the tally already includes it. To use one snapshot, each range of slots is copied in a single call of
// Page. The writes go through a [fence], so that an instance which had the range before cannot add rows from another
// snapshot.
func seedingSlots(own, home *tier5.Stores) ranges.Work {
	var fences []fence
	return ranges.Work{
		Divide: func(_ context.Context, n int) ([]ranges.Range, error) {
			return ranges.Equal(min(n, rangesPerDatabase*len(home.Databases))), nil
		},
		Fence: func(ctx context.Context, r ranges.Range) error {
			fences = tables.Map(databasesOf(own).Stores, func(s tables.Store) fence { return fence{s, fmt.Sprint("seeding ", r.Part), fmt.Sprint(rand.Int64())} })
			return errors.Join(tables.Map(fences, func(f fence) error { return f.SetNote(ctx, f.note, f.token) })...)
		},
		Page: func(ctx context.Context, r ranges.Range, sum *ranges.Totals) ([]byte, error) {
			to := databasesOf(own)
			to.Stores = tables.Map(fences, func(f fence) tables.Store { return f })
			for n, slots := range slotsOf(&home.Slots, r) {
				if err := home.Databases[n].Tables().Snapshot(ctx, func(from tables.Reader) error { return copySlots(ctx, from, to, &slots, sum) }); err != nil {
					return nil, err
				}
			}
			// End with an empty write, so that the fence is also checked in databases that received no rows.
			return nil, errors.Join(tables.Map(fences, func(f fence) error { return f.Write(ctx) })...)
		},
	}
}

// slotsOf returns a range's slots by database. A range spans as few databases as possible.
func slotsOf(home *shard.Map, r ranges.Range) map[int]shard.Set {
	sets, seen := map[int]shard.Set{}, 0
	for n := range home.Databases() {
		set := home.Of(n)
		for slot, owned := range set {
			if owned {
				set[slot] = seen*r.Parts/shard.Slots == r.Part
				seen++
			}
		}
		if set.Len() > 0 {
			sets[n] = set
		}
	}
	return sets
}

func copySlots(ctx context.Context, from tables.Reader, to tables.Databases, slots *shard.Set, sum *ranges.Totals) error {
	for _, t := range seededTables(true) {
		pages := t.Pages(from, nil, tables.Page)
		if db, ok := from.(interface {
			SlotPages(*tables.Table, *shard.Set) tables.Pager
		}); ok && (t == tables.Counters || t == tables.Events) {
			pages = db.SlotPages(t, slots)
		}
		pages = pages.Where(func(r tables.Row) bool {
			return slots.Has(t.ItemOf(r)) && (t != tables.Counters || tables.CountOf(r).Counter.IsTally())
		})
		if _, err := tables.Sync(ctx, pages, tables.NoRows, t, (*tables.Batch).Repair, func(b tables.Batch) error { return putSeeded(ctx, to, t, b.Put, sum) }); err != nil {
			return err
		}
	}
	return nil
}

// fence wraps a database so that Write succeeds only while the named note still contains this writer's token.
type fence struct {
	tables.Store
	note, token string
}

var errRangeTaken = likes.Errorf(likes.ErrFenced, "another process has begun to copy the same views and shares")

func (f fence) Write(ctx context.Context, batches ...tables.Batch) error {
	written, err := f.WriteIf(ctx, f.note, f.token, batches...)
	if err == nil && !written {
		return errRangeTaken
	}
	return err
}
