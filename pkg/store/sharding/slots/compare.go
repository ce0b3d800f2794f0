package slots

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// comparison compares rows of the moving slots in the source and target databases. It copies the rows that the target
// cannot derive: tallies, whose old events have expired, and from tier 4 on all counts.
type comparison struct {
	*Mover
	r *Record
	// differ receives the other rows that differ, and tick is called after each page.
	differ func(b *tables.Batch, source, target *tables.Row)
	tick   func(context.Context) error
}

// rowsIn reads some rows of a table in the database with the given number.
type rowsIn func(database int) tables.Pager

// all compares every counter, and every edge if there are few enough.
func (c comparison) all(ctx context.Context) (report Report, err error) {
	report.Counters, err = c.counters(ctx, func(n int) tables.Pager {
		return pages(c.Databases[n].SlotCounters, &c.r.set, tables.CountRow, store.CacheKeyOf, store.KeyOf)
	})
	if err != nil {
		return report, err
	}
	counts, err := c.allCounts(ctx)
	report.Counters += counts
	if err != nil || !c.comparesEdges(c.r) {
		return report, err
	}
	same := func(e likes.Edge) likes.Edge { return e }
	report.Registers, err = c.edges(ctx, func(n int) tables.Pager {
		return pages(c.Databases[n].SlotEdges, &c.r.set, tables.EdgeRow, same, same)
	})
	return report, err
}

func (m *Mover) comparesEdges(r *Record) bool { return r.Rows <= m.MaxFrozen }

func (c comparison) allCounts(ctx context.Context) (int64, error) {
	return c.counts(ctx, func(n int) tables.Pager { return countPages(c.Databases[n], c.r) })
}

// someCounters compares the counters with the given keys, which must be sorted and distinct.
func (c comparison) someCounters(ctx context.Context, keys []store.Key) error {
	rows := tables.Map(keys, func(k store.Key) tables.Row { return tables.CountRow(store.Counted{Key: k}) })
	withoutVersion := func(r tables.Row) tables.Row { return tables.CountRow(tables.CountOf(r)) }
	if _, err := c.counters(ctx, c.lookUp(tables.Counters, rows, withoutVersion)); err != nil {
		return err
	}
	sets := slices.DeleteFunc(slices.Clone(keys), func(k store.Key) bool { return k.Counter.IsTally() })
	_, err := c.counts(ctx, func(n int) tables.Pager { return someCounts(c.Databases[n], c.r, sets) })
	return err
}

// someEdges compares the edges with the given keys, which must be distinct.
func (c comparison) someEdges(ctx context.Context, keys []tables.Row) error {
	_, err := c.edges(ctx, c.lookUp(tables.Edges, keys, func(r tables.Row) tables.Row { return r }))
	return err
}

// lookUp reads the rows with the given keys as one page, and converts each.
func (c comparison) lookUp(t *tables.Table, keys []tables.Row, convert func(tables.Row) tables.Row) rowsIn {
	return func(n int) tables.Pager {
		return func(ctx context.Context, _ *tables.Row) (rows []tables.Row, _ *tables.Row, err error) {
			err = try(ctx, func() (err error) {
				rows, err = c.Databases[n].Tables().Get(ctx, t, keys)
				return err
			})
			slices.SortFunc(rows, t.Compare)
			return tables.Map(rows, convert), nil, err
		}
	}
}

func (c comparison) counters(ctx context.Context, read rowsIn) (int64, error) {
	// A count of 0 may have no row in the other database.
	matters := func(r tables.Row) bool { return tables.CountOf(r).N != 0 || isTally(&r) }
	differ := func(b *tables.Batch, source, target *tables.Row) {
		if isTally(source) {
			b.Repair(source, target)
		} else {
			c.differ(b, source, target)
		}
	}
	put := c.writing(ctx, func(b tables.Batch) error {
		return c.Databases[c.r.Target].PutTallies(ctx, tables.Map(b.Put, tables.CountOf))
	})
	return tables.Sync(ctx, read(c.r.Source).Where(matters), read(c.r.Target).Where(matters), tables.Counters, differ, put)
}

func isTally(r *tables.Row) bool { return r != nil && tables.CountOf(*r).Counter.IsTally() }

// counts copies the counts of tier 4, unless they are already equal.
func (c comparison) counts(ctx context.Context, read rowsIn) (int64, error) {
	if !c.r.striped() {
		return 0, nil
	}
	put := c.writing(ctx, func(b tables.Batch) error { return c.Databases[c.r.Target].Tables().Write(ctx, b) })
	return tables.Sync(ctx, read(c.r.Source), read(c.r.Target), edgeCounts, (*tables.Batch).Repair, put)
}

func (c comparison) edges(ctx context.Context, read rowsIn) (int64, error) {
	tick := func(tables.Batch) error { return c.tick(ctx) }
	return tables.Sync(ctx, read(c.r.Source), read(c.r.Target), tables.Edges, c.differ, tick)
}

// writing returns the function that ends a page. It ticks, and then writes the page's batch unless that is empty.
func (c comparison) writing(ctx context.Context, write func(tables.Batch) error) func(tables.Batch) error {
	return func(b tables.Batch) error {
		if err := c.tick(ctx); err != nil {
			return err
		}
		if len(b.Put)+len(b.Delete) == 0 {
			return nil
		}
		return try(ctx, func() error { return write(b) })
	}
}
