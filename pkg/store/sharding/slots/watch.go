package slots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"likectl/pkg/base/killpoint"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// All rows are compared while the source database still counts, so that the freeze has only these left to compare:
//
//   - Rows that differed. Most did so only because the target database trails the log.
//   - Counters that have been written since, in either database. The databases list them, because repairs, erasures and
//     resharding bypass the log.
//   - Edges that the log has named since. They stay in memory, where no erasure has to find their user ids.
//
// Nothing of this outlives the process: a resumed move compares all rows again.

// watch is the knowledge of which rows may differ between the source and target databases.
type watch struct {
	*Mover
	r *Record
	// version is the slot map's version when the watch began, and states has each database's [store.CounterWatcher.CounterWatch].
	version int64
	states  []string
	// compared has the numbers of rows in the comparison of all rows.
	compared Report
	// differing holds the counters of the current page that differ.
	differing []store.Key
	// unsure holds the edges that may differ.
	unsure map[likes.Edge]struct{}
}

var errWatchBroken = likes.Errorf(likes.ErrFenced, "a database was restarted or altered after its rows were compared; the slots stay where they are; repeat the move")

// compareAhead does as much of the verification as is possible before the freeze. If a database cannot list its changed
// counters, it sets no watch in r, and the freeze has to compare all rows.
func (m *Mover) compareAhead(ctx context.Context, r *Record) error {
	w := &watch{Mover: m, r: r, unsure: map[likes.Edge]struct{}{}}
	err := w.begin(ctx)
	if errors.Is(err, errors.ErrUnsupported) {
		m.warn(fmt.Errorf("counts will pause while all counters are compared; for a short pause, run the move as the tables' owner: %w", err))
		return m.copyCountsAhead(ctx, r)
	}
	if err != nil {
		return err
	}
	r.watch = w
	w.compared, err = w.marking().all(ctx)
	if err != nil {
		return err
	}
	killpoint.Here("slots compared")
	return w.shrink(ctx)
}

// copyCountsAhead copies the counts of tier 4, so that the freeze has fewer to write.
func (m *Mover) copyCountsAhead(ctx context.Context, r *Record) error {
	c := comparison{Mover: m, r: r, tick: context.Cause}
	if _, err := c.allCounts(ctx); err != nil {
		return err
	}
	return m.follow(ctx, r)
}

func (w *watch) begin(ctx context.Context) error {
	newest, _, err := Newest(ctx, w.maps())
	if err != nil {
		return err
	}
	if w.r.in(&newest, store.SlotSettled) {
		return likes.Errorf(likes.ErrInvalid, "the move was cancelled in part; the slots are where they were; repeat `likectl slots move --abort`")
	}
	w.version = newest.Version
	for _, n := range w.r.databases() {
		db := w.Databases[n]
		if err := try(ctx, func() error { return db.WatchCounters(ctx) }); err != nil {
			return err
		}
	}
	w.states, err = w.readStates(ctx)
	return err
}

func (w *watch) readStates(ctx context.Context) ([]string, error) {
	states := make([]string, 2)
	for i, n := range w.r.databases() {
		err := try(ctx, func() (err error) {
			states[i], err = w.Databases[n].CounterWatch(ctx)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return states, nil
}

// marking returns a comparison that keeps the rows that differ for a later one.
func (w *watch) marking() comparison {
	return comparison{Mover: w.Mover, r: w.r, differ: w.recordDifference, tick: w.markDiffering}
}

func (w *watch) recordDifference(b *tables.Batch, source, target *tables.Row) {
	row := *cmp.Or(source, target)
	if b.Table == tables.Edges {
		w.unsure[tables.EdgeOf(row).Edge] = struct{}{}
	} else {
		w.differing = append(w.differing, tables.CountOf(row).Key)
	}
}

func (w *watch) markDiffering(ctx context.Context) error {
	keys := w.differing
	w.differing = nil
	if len(keys) == 0 {
		return nil
	}
	return try(ctx, func() error { return w.Databases[w.r.Source].MarkCounters(ctx, keys) })
}

// recordLogged adds an edge that the log has named to the next comparison, if edges are being watched.
func (w *watch) recordLogged(e likes.Edge) {
	if w != nil && w.comparesEdges(w.r) {
		w.unsure[e] = struct{}{}
	}
}

// shrink compares the rows that may differ again and again, until few are left or their number stops falling.
func (w *watch) shrink(ctx context.Context) error {
	settle := func(db Database, changes []store.CounterChange) error {
		return try(ctx, func() error { return db.SettleCounters(ctx, changes) })
	}
	for before := int64(math.MaxInt64); ; {
		if err := w.follow(ctx, w.r); err != nil {
			return err
		}
		n, err := w.compareChanged(ctx, w.marking(), settle)
		if err != nil {
			return err
		}
		if n <= caughtUpRecords || n > before/4*3 {
			return w.follow(ctx, w.r)
		}
		before = n
	}
}

// compareChanged compares the rows that may differ, and returns their number. It calls done after each page of counters.
func (w *watch) compareChanged(ctx context.Context, c comparison, done func(Database, []store.CounterChange) error) (int64, error) {
	edges := slices.Collect(maps.Keys(w.unsure))
	clear(w.unsure)
	total := int64(len(edges))
	for _, n := range w.r.databases() {
		db := w.Databases[n]
		err := walkChanges(ctx, db, func(changes []store.CounterChange) error {
			keys := w.movingKeys(changes)
			total += int64(len(keys))
			if err := c.someCounters(ctx, keys); err != nil {
				return err
			}
			return done(db, changes)
		})
		if err != nil {
			return total, err
		}
	}
	for page := range slices.Chunk(edges, tables.Page) {
		keys := tables.Map(page, func(e likes.Edge) tables.Row { return tables.EdgeRow(store.SlotEdge{Edge: e}) })
		if err := c.someEdges(ctx, keys); err != nil {
			return total, err
		}
	}
	return total, nil
}

// movingKeys returns the distinct counters of the moving slots. A freeze also covers the other slots of their partitions.
func (w *watch) movingKeys(changes []store.CounterChange) []store.Key {
	keys := tables.Map(changes, func(c store.CounterChange) store.Key { return c.Key })
	return slices.DeleteFunc(slices.Compact(keys), func(k store.Key) bool { return !w.r.set.Has(k.Item) })
}

func walkChanges(ctx context.Context, db Database, visit func([]store.CounterChange) error) error {
	var after store.CounterChange
	for {
		var page []store.CounterChange
		err := try(ctx, func() (err error) {
			page, err = db.ChangedCounters(ctx, after, tables.Page)
			return err
		})
		if err != nil || len(page) == 0 {
			return err
		}
		if err := visit(page); err != nil {
			return err
		}
		if len(page) < tables.Page {
			return nil
		}
		after = page[len(page)-1]
	}
}

// finish compares the rows that may still differ, once the source database is frozen. It stops at the first page of
// counters for which found has a difference, since the move cannot succeed then.
func (w *watch) finish(ctx context.Context, c comparison, found *DifferenceError) (Report, error) {
	report := w.compared
	var err error
	report.Rechecked, err = w.compareChanged(ctx, c, func(Database, []store.CounterChange) error { return found.orNil() })
	if err != nil {
		return report, err
	}
	states, err := w.readStates(ctx)
	if err == nil && !slices.Equal(states, w.states) {
		err = errWatchBroken
	}
	return report, err
}

// unwatch removes the lists of changed counters. A list that stays is harmless, so a failure is only reported.
func (m *Mover) unwatch(ctx context.Context, databases ...int) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
	defer cancel()
	for _, n := range databases {
		db := m.Databases[n]
		if err := db.UnwatchCounters(ctx); err != nil {
			m.warn(fmt.Errorf("database %d keeps the move's triggers until `likectl slots clean` runs as the tables' owner: %w", n, err))
		}
	}
}

func (m *Mover) warn(err error) {
	if m.Warn != nil {
		m.Warn(err)
	}
}
