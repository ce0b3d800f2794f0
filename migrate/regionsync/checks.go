package regionsync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"likectl/migrate"
	"likectl/migrate/internal/ranges"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// Each kind of data has its own rule for when a region lacks a row, and its own repair.

func (p pair) edges() ranges.Work {
	s := &suspects[store.SlotEdge]{
		pair: p,
		lacking: func(ctx context.Context, rs []store.SlotEdge) ([]store.SlotEdge, error) {
			return newerEdges(ctx, p.to, rs)
		},
		repair:   func(ctx context.Context, rs []store.SlotEdge) error { return replay(ctx, p.to, p.from.Region, rs) },
		describe: func(r store.SlotEdge) string { return "an edge of " + migrate.Describe(r.Edge) },
	}
	return s.settling(ranges.Edges("edges", p.from.Registers, scanPage, s.add))
}

// newerEdges returns the edges in rs that are missing or older in region s. It omits the edges of erased users.
func newerEdges(ctx context.Context, s *tier5.Stores, rs []store.SlotEdge) (newer []store.SlotEdge, err error) {
	differ, err := tables.Newer(ctx, rs, func(edges []likes.Edge, at []store.EdgeAt) error {
		has := make([]likes.Register, len(edges))
		err := s.Registers.Get(ctx, edges, has)
		for i := range has {
			at[i].Register = has[i]
		}
		return err
	})
	if len(differ) == 0 {
		return nil, err
	}
	q := store.CountQuery{Topic: s.Topic, Users: tables.Map(differ, func(r store.SlotEdge) likes.UserID { return r.User })}
	snap, err := s.Databases[0].ReadCounts(ctx, q)
	if err != nil {
		return nil, err
	}
	for i, r := range differ {
		if snap.ErasureStates[i] == store.NotErased {
			newer = append(newer, r)
		}
	}
	return newer, nil
}

// rowsBySlot is tables.ByKey for a table that is divided among a region's databases.
func rowsBySlot(ctx context.Context, s *tier5.Stores, t *tables.Table, rows []tables.Row) (map[tables.Row]*tables.Row, error) {
	all := map[tables.Row]*tables.Row{}
	for n, db := range s.Databases {
		some, err := tables.ByKey(ctx, db.Tables(), t, inDatabase(s, n, t, rows))
		if err != nil {
			return nil, err
		}
		maps.Copy(all, some)
	}
	return all, nil
}

func inDatabase(s *tier5.Stores, n int, t *tables.Table, rows []tables.Row) []tables.Row {
	return slices.DeleteFunc(slices.Clone(rows), func(r tables.Row) bool { return t.Home == tables.BySlot && s.Slots.Database(t.ItemOf(r)) != n })
}

// scanning returns the work that reads every row of table t in the source region and passes it to s.
func (p pair) scanning(t *tables.Table, s *suspects[tables.Row]) ranges.Work {
	s.pair, s.describe = p, t.Describe
	return s.settling(ranges.Rows(databasesOf(p.from), t, scanPage, s.add))
}

func (p pair) erasures() ranges.Work {
	return p.scanning(tables.Erasures, &suspects[tables.Row]{
		lacking: func(ctx context.Context, rows []tables.Row) ([]tables.Row, error) {
			return lackingErasures(ctx, p.to, rows)
		},
		repair: adopterOf(p.to).adopt,
	})
}

// catalog returns the work that compares a table with the home region's, which is p.from, and can repair it. A row that
// differs or is surplus may only be late, so it is compared again after a grace period.
func (p pair) catalog(t *tables.Table) ranges.Work {
	s := &suspects[tables.Row]{pair: p, describe: t.Describe}
	s.lacking = func(ctx context.Context, keys []tables.Row) ([]tables.Row, error) {
		b, err := p.differences(ctx, t, keys)
		return slices.Concat(b.Put, b.Delete), err
	}
	// The region's [follower] may copy a newer row between the read and the write below, and the write would undo that. So
	// every written row is compared again.
	s.repair = func(ctx context.Context, keys []tables.Row) error {
		for len(keys) > 0 {
			n := min(len(keys), scanPage)
			b, err := p.differences(ctx, t, keys[:n])
			if err != nil {
				return err
			}
			keys = slices.Concat(b.Put, b.Delete, keys[n:])
			if err := replicaOf(p.to, p.from, p.topology).Write(ctx, b); err != nil {
				return err
			}
		}
		return nil
	}

	comparePage := func(ctx context.Context, k ranges.Keys, sum *ranges.Totals) (*tables.Row, error) {
		sourcePages := t.Pages(p.from.CatalogTables(), k.Last, tables.Page)
		targetPages := t.Pages(p.to.CatalogTables(), k.Last, tables.Page)
		var keys []tables.Row
		n, next, err := tables.Diff(ctx, sourcePages, targetPages, t, k.After, func(source, target *tables.Row) {
			keys = append(keys, *cmp.Or(source, target))
		})
		sum.Rows += int64(n)
		return next, cmp.Or(err, s.add(ctx, keys))
	}
	return s.settling(ranges.Keyed(t.Name, []ranges.Sample{ranges.SampleOf(p.from.CatalogTables(), t)}, comparePage))
}

// differences returns the writes that would make the given rows of p.to equal to those of p.from. It drops or anonymizes
// the rows of erased users.
func (p pair) differences(ctx context.Context, t *tables.Table, keys []tables.Row) (tables.Batch, error) {
	source, err1 := tables.ByKey(ctx, p.from.CatalogTables(), t, keys)
	target, err2 := tables.ByKey(ctx, p.to.CatalogTables(), t, keys)
	b := tables.Batch{Table: t}
	for _, key := range slices.SortedFunc(slices.Values(tables.Map(keys, t.Key)), t.Compare) {
		if want, has := source[key], target[key]; !sameRow(want, has) {
			b.Repair(want, has)
		}
	}

	put, err3 := withoutErased(ctx, p.to, t, b.Put)
	b.Put = slices.DeleteFunc(put, func(r tables.Row) bool {
		has := target[t.Key(r)]
		return has != nil && *has == r
	})
	return b, errors.Join(err1, err2, err3)
}
