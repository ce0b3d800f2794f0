// Package keycollect deletes the text ids of unused items, such as items that have only anonymous views. No server may be
// running, because servers cache the mapping from text ids to keys.
package keycollect

import (
	"context"
	"maps"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// perPass is the number of ids examined in one pass, which bounds memory use. Each pass reads all tables.
const perPass = 1 << 21

// cleaned lists the tables from which rows are deleted, in order.
var cleaned = []*tables.Table{tables.TopDays, tables.Counters, tables.TextIDs}

// Database is a SQL database of any region.
type Database interface {
	Tables() tables.Store
	CountKeys(ctx context.Context, after store.Key, limit int) ([]store.Key, error)
}

// Copies is the data that is derived from the databases, such as the change feed and the top lists.
type Copies interface {
	// WalkItems visits the items whose text ids must stay.
	WalkItems(ctx context.Context, visit func(likes.ItemID)) error
	// Collect removes counts that are about to be deleted.
	Collect(ctx context.Context, counts []store.Key) error
}

// Summary says what was deleted, or would be.
type Summary struct {
	IDs    int64 `json:"ids"`
	Unused int64 `json:"unused"`
	Views  int64 `json:"views"`
}

// Options configures a [Collector].
type Options struct {
	// Opened, if not nil, is given the store's name before the work begins.
	Opened func(store string)
	// MaxViews is the highest sum of views and configured tallies at which an item still counts as unused.
	MaxViews int64
	DryRun   bool
	// Read is called with the number of rows in each page.
	Read func(rows int)
	// Expect, if not nil, is told about how many rows will be read, before the first of them.
	Expect func(rows int64)
}

// Collector finds and deletes unused text ids.
type Collector struct {
	Options
	// Names reads the text ids of one region. That region's databases must come first in Databases.
	Names      tables.Reader
	Databases  []Database
	Dictionary ids.Config
	Copies     Copies // optional
	// Stopped fails if a server is running. It is called before each deletion.
	Stopped func(context.Context) error
}

// candidates maps each possibly unused key to its number of views.
type candidates map[int64]int64

// Run deletes the unused ids with their tallies. It can be repeated after an interruption.
func (c Collector) Run(ctx context.Context) (sum Summary, err error) {
	for after, more := (tables.Row{N: [9]int64{ids.FirstItem}}), true; more; {
		unused := candidates{}
		for more && len(unused) < perPass {
			rows, err := c.Names.Scan(ctx, tables.TextIDs, &after, tables.Page)
			if more = len(rows) == tables.Page; err != nil {
				return sum, err
			}
			for _, after = range rows {
				unused[after.N[0]] = 0
			}
		}
		if sum.IDs == 0 && c.Expect != nil {
			if err := c.estimate(ctx, passes(after.N[0], more)); err != nil {
				return sum, err
			}
		}
		sum.IDs += int64(len(unused))
		for _, db := range c.Databases {
			if err := c.dropUsed(ctx, db, unused); err != nil {
				return sum, err
			}
		}
		if err := c.collectCopies(ctx, unused); err != nil {
			return sum, err
		}
		for _, views := range unused {
			sum.Unused, sum.Views = sum.Unused+1, sum.Views+views
		}
		// Delete the rows in c.Names last, because a rerun after an interruption finds its candidates there.
		for _, t := range cleaned {
			for _, db := range slices.Backward(c.Databases) {
				if err := c.delete(ctx, db.Tables(), t, unused); err != nil {
					return sum, err
				}
			}
		}
	}
	return sum, nil
}

// collectCopies removes the candidates that the copies need, and then removes the other candidates from the copies.
func (c Collector) collectCopies(ctx context.Context, unused candidates) error {
	if c.Copies == nil || len(unused) == 0 {
		return nil
	}
	if err := c.Copies.WalkItems(ctx, func(id likes.ItemID) { delete(unused, int64(id)) }); err != nil || c.DryRun {
		return err
	}
	counts := map[store.Key]bool{}
	for _, db := range c.Databases {
		err := tables.Walk(ctx, db.Tables(), tables.Counters, func(rows []tables.Row) error {
			for _, count := range tables.Map(rows, tables.CountOf) {
				if _, found := unused[int64(count.Item.ID)]; found {
					counts[count.Key] = true
				}
			}
			c.Read(len(rows))
			return nil
		})
		if err != nil {
			return err
		}
	}
	if err := c.Stopped(ctx); err != nil || len(counts) == 0 {
		return err
	}
	return c.Copies.Collect(ctx, slices.Collect(maps.Keys(counts)))
}

// dropUsed removes the candidates that are still in use in db.
func (c Collector) dropUsed(ctx context.Context, db Database, unused candidates) error {
	views := candidates{}
	for _, t := range tables.Where(showsUse) {
		item := t.Index("item_id")
		err := tables.Stream(ctx, db.Tables(), t, func(rows []tables.Row) error {
			for _, r := range rows {
				if t == tables.Counters && needsNoToken(tables.CountOf(r).Counter) {
					if _, open := unused[r.N[item]]; open {
						views[r.N[item]] += tables.CountOf(r).N
					}
					continue
				}
				for _, key := range c.needs(t, r) {
					delete(unused, key)
				}
			}
			c.Read(len(rows))
			return nil
		})
		if err != nil {
			return err
		}
	}
	for key := range unused {
		// Take the maximum, not the sum, because every region has all views.
		if unused[key] = max(unused[key], views[key]); unused[key] > c.MaxViews {
			delete(unused, key)
		}
	}
	return dropCounted(ctx, db, unused)
}

// showsUse reports whether a row of t can keep an item's text id in use.
func showsUse(t *tables.Table) bool {
	return t == tables.TextIDs || (t != tables.TopDays && t.Index("item_id") >= 0)
}

func needsNoToken(c likes.Counter) bool { return c.IsTally() && c != likes.Shares }

// needs returns the keys of items that a row depends on.
func (c Collector) needs(t *tables.Table, r tables.Row) []int64 {
	switch {
	case t == tables.ItemMerges:
		return []int64{int64(t.ItemOf(r).ID), r.N[t.Index("into_id")]}
	case t != tables.TextIDs:
		return []int64{int64(t.ItemOf(r).ID)}
	case r.N[0] > ids.FirstItem:
		return c.Dictionary.Skipped(ids.Entry{Key: r.N[0], Text: r.Bytes})
	default:
		return nil
	}
}

// dropCounted removes the candidates that have a set counter, such as likes. This check is needed from tier 4 on, where the
// edges are not in the SQL tables.
func dropCounted(ctx context.Context, db Database, unused candidates) error {
	for after := (store.Key{}); ; {
		keys, err := db.CountKeys(ctx, after, likes.MaxRead)
		if err != nil || len(keys) == 0 {
			return err
		}
		for _, after = range keys {
			if after.Counter.IsSet() {
				delete(unused, int64(after.Item.ID))
			}
		}
	}
}

func (c Collector) delete(ctx context.Context, db tables.Store, t *tables.Table, unused candidates) error {
	if c.DryRun || len(unused) == 0 {
		return nil
	}
	key := max(0, t.Index("item_id"))
	return tables.Walk(ctx, db, t, func(rows []tables.Row) error {
		c.Read(len(rows))
		if rows = slices.DeleteFunc(rows, func(r tables.Row) bool { _, found := unused[r.N[key]]; return !found }); len(rows) == 0 {
			return nil
		}
		if err := c.Stopped(ctx); err != nil {
			return err
		}
		return db.Write(ctx, tables.Batch{Table: t, Delete: rows})
	})
}
