package regionsync

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// Every region keeps the keys of the rows that were recently written in it. Suppose that two regions both had all changes
// of one home region up to some time. A row that neither has written since is then equal in both, whatever promotions
// have happened. So a promotion compares only the rows that have a key from after that time.

// recentPage is the number of keys that are compared at once.
const recentPage = 20_000

// clockMargin allows for differences between the clocks of the regions. Tests shorten it.
var clockMargin = time.Minute

// watchedIn returns the tables whose keys a region's nth database keeps.
func watchedIn(n int) []*tables.Table {
	if n > 0 {
		return tables.Spreadable()
	}
	return append(followedTables(), tables.Erasures)
}

// keeper is a database that keeps recent keys.
type keeper struct {
	tables.Recent
	watched []*tables.Table
}

// keepersOf returns the databases of a region, or none if they cannot keep keys.
func keepersOf(s *tier5.Stores) (all []keeper) {
	for n, db := range s.Databases {
		recent, ok := db.Tables().(tables.Recent)
		if !ok {
			return nil
		}
		all = append(all, keeper{recent, watchedIn(n)})
	}
	return all
}

// lastInCommon returns a time up to which two regions had the same changes, or zero if none is known.
func lastInCommon(ctx context.Context, a, b *tier5.Stores) (time.Time, error) {
	var ofA, ofB position
	if err := errors.Join(readNote(ctx, a, positionNote, &ofA), readNote(ctx, b, positionNote, &ofB)); err != nil {
		return time.Time{}, err
	}
	known := []time.Time{{}}
	if ofA.follows(ofB.Epoch, ofB.Home) {
		known = append(known, slices.MinFunc([]time.Time{ofA.At, ofB.At}, time.Time.Compare))
	}
	if ofA.Home == b.Region {
		known = append(known, ofA.At)
	}
	if ofB.Home == a.Region {
		known = append(known, ofB.At)
	}
	return slices.MaxFunc(known, time.Time.Compare), nil
}

// keyList is the part of one database's keys of a table that is still to be read.
type keyList struct {
	db     tables.Recent
	table  *tables.Table
	after  tables.RecentKey
	before time.Time
}

// page passes the next keys to f, and reports whether more may follow. After an error it can be called again.
func (l *keyList) page(ctx context.Context, f func([]tables.RecentKey) error) (more bool, err error) {
	keys, err := l.db.RecentKeys(ctx, l.table, l.after, l.before, recentPage)
	if err != nil || len(keys) == 0 {
		return false, err
	}
	if err := f(keys); err != nil {
		return false, err
	}
	l.after = keys[len(keys)-1]
	return len(keys) == recentPage, nil
}

// recentPass compares the rows in which the catalogs of two regions may differ.
type recentPass struct {
	from, to *tier5.Stores
	lists    []keyList
}

// newRecentPass prepares a pass over the recent keys of two regions. It returns nil if those keys do not reach back far
// enough, or cannot be trusted.
func newRecentPass(ctx context.Context, from, to *tier5.Stores) (*recentPass, error) {
	common, err := lastInCommon(ctx, from, to)
	if err != nil || common.IsZero() {
		return nil, err
	}
	since := common.Add(-clockMargin)

	p := &recentPass{from: from, to: to}
	var clockOffsets []time.Duration
	for _, s := range []*tier5.Stores{from, to} {
		keepers := keepersOf(s)
		if keepers == nil {
			return nil, nil
		}
		// This fails if the configuration lacks a database with items, whose keys would be overlooked.
		if _, err := s.CatalogTables().Scan(ctx, tables.Items, nil, 1); err != nil {
			return nil, err
		}
		for _, db := range keepers {
			kept, err := db.KeptKeys(ctx, db.watched)
			if err != nil || kept.Since.IsZero() || kept.Since.After(since) {
				return nil, err
			}
			clockOffsets = append(clockOffsets, time.Until(kept.Now))
			for _, t := range db.watched {
				if t != tables.Erasures {
					p.lists = append(p.lists, keyList{db: db, table: t, after: tables.RecentKey{At: since}, before: kept.Now})
				}
			}
		}
	}
	if slices.Max(clockOffsets)-slices.Min(clockOffsets) > maxClockOffset {
		return nil, nil
	}

	// Text ids come before the rows that refer to them.
	order := followedTables()
	slices.SortStableFunc(p.lists, func(a, b keyList) int { return slices.Index(order, a.table) - slices.Index(order, b.table) })
	return p, nil
}

// maxClockOffset is the difference between the databases' clocks above which their times are not trusted.
const maxClockOffset = 30 * time.Second

func (p *recentPass) done() bool { return len(p.lists) == 0 }

// step compares the next page of rows, as [tables.Sync] does.
func (p *recentPass) step(ctx context.Context, differ differFunc, write func(tables.Batch) error) error {
	list := &p.lists[0]
	more, err := list.page(ctx, func(recent []tables.RecentKey) error {
		keys := tables.Map(recent, func(k tables.RecentKey) tables.Row { return k.Key })
		return syncKeys(ctx, p.from, p.to, list.table, keys, differ, write)
	})
	if err == nil && !more {
		p.lists = p.lists[1:]
	}
	return err
}

func (p *recentPass) run(ctx context.Context, differ differFunc, write func(tables.Batch) error) error {
	for !p.done() {
		if err := p.step(ctx, differ, write); err != nil {
			return err
		}
	}
	return nil
}

// differFunc decides about a row that differs between two regions. A missing row is nil.
type differFunc = func(b *tables.Batch, source, target *tables.Row)

// syncKeys is [tables.Sync] for the rows with the given keys, which may repeat.
func syncKeys(ctx context.Context, from, to *tier5.Stores, t *tables.Table, keys []tables.Row, differ differFunc, write func(tables.Batch) error) error {
	keys = slices.Compact(slices.SortedFunc(slices.Values(keys), t.Compare))
	sources, err1 := tables.ByKey(ctx, from.CatalogTables(), t, keys)
	targets, err2 := tables.ByKey(ctx, to.CatalogTables(), t, keys)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	keys = slices.DeleteFunc(keys, func(key tables.Row) bool { return sameRow(sources[key], targets[key]) })
	for page := range slices.Chunk(keys, tables.Page) {
		b := tables.Batch{Table: t}
		for _, key := range page {
			differ(&b, sources[key], targets[key])
		}
		if err := write(b); err != nil {
			return err
		}
	}
	return nil
}

func sameRow(a, b *tables.Row) bool { return a == b || (a != nil && b != nil && *a == *b) }
