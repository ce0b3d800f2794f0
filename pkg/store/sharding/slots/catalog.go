package slots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
)

// This file moves items and text ids between databases. These rows are not written through the log, so they cannot move
// together with their counters. They move afterwards, and have their own slot map, a [tables.Layout].
//
// A database serves a row only if it owns the row's slot according to its own copy of the layout. Two databases never
// serve a slot at the same time. Each move has one source database, and passes through three versions of the layout. The
// layout's Move field holds the first of these version numbers:
//
//   - Move: The source records its changes. The mover copies the rows, and then the changes.
//   - Move+1: The source gives the slots up. Each target then copies the last changes and takes its slots. Requests wait
//     until it has done so. Any process may do this for a target ([Catalog.TakeOver]), in case the mover dies.
//   - Move+2: Each database deletes the rows that it does not own. A cancelled move skips to this version.
//
// Every write states the layout version that it expects, so a mover that has been replaced cannot change anything.
//
// An erasure must not finish in a target database while a row of the erased user is still being copied there. The source
// therefore keeps its slots while it has an unfinished erasure. If an erasure begins after the source has given the slots
// up, it first calls [Catalog.FinishHandover].

// erasureTimeout is how long a move of items and text ids waits for running erasures to finish.
const erasureTimeout = 10 * time.Minute

// Catalog lists the databases that can store items and text ids, indexed by database number.
type Catalog []tables.LayoutStore

// CatalogOf returns dbs as a Catalog. It returns nil if any of them does not provide a [tables.LayoutStore].
func CatalogOf[DB any](dbs []DB) (c Catalog) {
	for _, db := range dbs {
		plain, ok := any(db).(interface{ Tables() tables.Store })
		if !ok {
			return nil
		}
		part, ok := plain.Tables().(tables.LayoutStore)
		if !ok {
			return nil
		}
		c = append(c, part)
	}
	return c
}

// Newest reads the [tables.Layout] from every database. It returns the newest layout and each database's copy.
func (c Catalog) Newest(ctx context.Context) (newest tables.Layout, copies []tables.Layout, err error) {
	copies = make([]tables.Layout, len(c))
	for n, db := range c {
		if copies[n], err = db.Layout(ctx); err != nil {
			return newest, nil, err
		}
		if copies[n].Version > newest.Version {
			newest = copies[n]
		}
	}
	return newest, copies, c.Check(&newest)
}

// Check fails if a layout names a database that is not configured.
func (c Catalog) Check(l *tables.Layout) error {
	if n := max(l.Home.Databases(), l.Source+1); n > max(1, len(c)) {
		return likes.Errorf(likes.ErrUnavailable, "items and text ids are in %d databases and %d are configured: add the others to postgres.clusters", n, len(c))
	}
	return nil
}

func followerOf(l *tables.Layout) string { return fmt.Sprint("slots ", l.Move) }

// TakeOver makes a target database the owner of the items and text ids that are moving to it. It copies the last
// changes from the source database, and installs the layout l. It does nothing if the target has already taken over,
// or lacks the copied rows.
func (c Catalog) TakeOver(ctx context.Context, l tables.Layout, target int) error {
	has, err := c[target].Layout(ctx)
	if err != nil || !l.HandingOver() || has.Version != l.Move {
		return err
	}
	m := catalogMove{Catalog: c, from: has, to: has}
	m.to.Home = has.Home.With(l.Home.Of(target), target)
	for after := int64(0); ; {
		var ids []int64
		if ids, err = m.copyChanges(ctx, after); err != nil || len(ids) < tables.Page {
			break
		}
		after = ids[len(ids)-1]
	}
	if err == nil {
		err = c[target].SetLayout(ctx, l.Move, l)
	}
	if errors.Is(err, likes.ErrFenced) { // another process was faster
		return nil
	}
	return err
}

// FinishHandover calls [Catalog.TakeOver] for every database, if the source database of a move has given up its slots.
func (c Catalog) FinishHandover(ctx context.Context) error {
	l, _, err := c.Newest(ctx)
	for n := 0; err == nil && l.HandingOver() && n < len(c); n++ {
		err = c.TakeOver(ctx, l, n)
	}
	return err
}

// syncLayouts writes the newest layout to all databases, and returns that layout.
func (c Catalog) syncLayouts(ctx context.Context) (tables.Layout, error) {
	if err := c.FinishHandover(ctx); err != nil {
		return tables.Layout{}, err
	}
	l, copies, err := c.Newest(ctx)
	for n, has := range copies {
		switch {
		case err != nil || has.Version == l.Version:
		case has.Home.With(l.Home.Of(n), n) != has.Home:
			err = likes.Errorf(likes.ErrInvalid, "database %d lacks the items and text ids that were moved to it; restore it from a backup made after that move", n)
		default:
			err = c[n].SetLayout(ctx, has.Version, l)
		}
	}
	return l, err
}

// publish replaces the current layout with next in all databases. It writes the source database first, so if two
// movers race, that write decides which one wins.
func (c Catalog) publish(ctx context.Context, was, next tables.Layout) (tables.Layout, error) {
	next.Version = max(next.Version, was.Version+1)
	if err := try(ctx, func() error { return c[was.Source].SetLayout(ctx, was.Version, next) }); err != nil {
		return was, err
	}
	return next, try(ctx, func() error { _, err := c.syncLayouts(ctx); return err })
}

// settle ends an unfinished move. It completes the move if the source has given up its slots, and cancels it otherwise.
func (c Catalog) settle(ctx context.Context) (tables.Layout, error) {
	l, err := c.syncLayouts(ctx)
	if err != nil || l.Move == 0 {
		return l, err
	}
	next := l
	next.Version = l.Move + 2
	if l, err = c.publish(ctx, l, next); err != nil {
		return l, err
	}
	if err := c[l.Source].Unfollow(ctx, followerOf(&l)); err != nil {
		return l, err
	}
	for n, db := range c {
		err := walkCatalog(ctx, db, func(t *tables.Table, rows []tables.Row) error {
			if rows = slices.DeleteFunc(rows, func(r tables.Row) bool { return l.Of(t, r) == n }); len(rows) == 0 {
				return nil
			}
			return try(ctx, func() error { return db.WriteAt(ctx, l.Version, tables.Batch{Table: t, Delete: rows}) })
		})
		if err != nil {
			return l, err
		}
	}
	return c.publish(ctx, l, tables.Layout{Home: l.Home, Spread: l.Spread})
}

func walkCatalog(ctx context.Context, db tables.Reader, f func(*tables.Table, []tables.Row) error) error {
	for _, t := range tables.Spreadable() {
		if err := tables.Walk(ctx, db, t, func(rows []tables.Row) error { return f(t, rows) }); err != nil {
			return err
		}
	}
	return nil
}

// catalogMove copies rows from the source database to the databases that own them in the new layout.
type catalogMove struct {
	Catalog
	from, to tables.Layout
	copied   int64
}

// write applies b to the new owners of its rows.
func (m *catalogMove) write(ctx context.Context, b tables.Batch) error {
	t, parts := b.Table, map[int]*tables.Batch{}
	for i, r := range slices.Concat(b.Put, b.Delete) {
		n := m.to.Of(t, r)
		if n == m.from.Of(t, r) {
			continue
		}
		if parts[n] == nil {
			parts[n] = &tables.Batch{Table: t}
		}
		if i < len(b.Put) {
			parts[n].Put = append(parts[n].Put, r)
		} else {
			parts[n].Delete = append(parts[n].Delete, r)
		}
	}
	for n, part := range parts {
		if err := try(ctx, func() error { return m.Catalog[n].WriteAt(ctx, m.from.Move, *part) }); err != nil {
			return err
		}
		m.copied += int64(len(part.Put))
	}
	return nil
}

// copyChanges copies a page of changed rows, and returns the ids of the changes.
func (m *catalogMove) copyChanges(ctx context.Context, after int64) (ids []int64, err error) {
	source, changed := m.Catalog[m.from.Source], map[*tables.Table][]tables.Row{}
	changes, err := source.Changes(ctx, followerOf(&m.from), after, tables.Page)
	for _, c := range changes {
		ids, changed[c.Table] = append(ids, c.ID), append(changed[c.Table], c.Key)
	}
	for t, keys := range changed {
		slices.SortFunc(keys, t.Compare)
		keys = slices.Compact(keys)
		rows, err := tables.ByKey(ctx, source, t, keys)
		if err == nil {
			b := tables.Batch{Table: t}
			for _, key := range keys {
				b.Repair(rows[key], &key)
			}
			err = m.write(ctx, b)
		}
		if err != nil {
			return nil, err
		}
	}
	return ids, err
}

// catchUp copies changes until less than a page is left.
func (m *catalogMove) catchUp(ctx context.Context) error {
	for {
		ids, err := m.copyChanges(ctx, 0)
		if err == nil {
			err = m.Catalog[m.from.Source].Acknowledge(ctx, followerOf(&m.from), ids)
		}
		if err != nil || len(ids) < tables.Page {
			return err
		}
	}
}

func (m *catalogMove) run(ctx context.Context, progress func(source int, rows int64)) error {
	source := m.Catalog[m.from.Source]
	if err := source.Follow(ctx, followerOf(&m.from), tables.Spreadable()); err != nil {
		return err
	}
	err := walkCatalog(ctx, source, func(t *tables.Table, rows []tables.Row) error {
		err := m.write(ctx, tables.Batch{Table: t, Put: rows})
		if progress != nil {
			progress(m.from.Source, m.copied)
		}
		return err
	})
	for began := time.Now(); err == nil; {
		if err = try(ctx, func() error { return m.catchUp(ctx) }); err == nil {
			_, err = m.publish(ctx, m.from, m.to)
		}
		if !errors.Is(err, likes.ErrNotYet) || time.Since(began) > erasureTimeout {
			break
		}
		err = retry.Sleep(ctx, 200*time.Millisecond)
	}
	return err
}

// Spread moves items and text ids to the databases that own their slots. From then on, moving a slot also moves these
// rows. If the boolean argument is false, Spread moves the rows back to the first database instead. It returns the number
// of rows copied, and is safe to repeat.
func (m *Mover) Spread(ctx context.Context, on bool) (rows int64, err error) {
	release, err := m.First.LockMove(ctx)
	if err != nil {
		return 0, err
	}
	defer release()
	if r, err := m.Pending(ctx); err != nil || r != nil {
		return 0, cmp.Or(err, likes.Errorf(likes.ErrInvalid, "slots are being moved; nothing was changed; finish or cancel that with `likectl slots move` first"))
	}
	newest, _, err := Newest(ctx, m.maps())
	if err == nil {
		err = m.publishMap(ctx, newest, nil)
	}
	if err != nil {
		return 0, err
	}
	c := CatalogOf(m.Databases)
	if c == nil {
		return 0, fmt.Errorf("spread items over these databases: %w", errors.ErrUnsupported)
	}
	l, err := c.settle(ctx)
	if err == nil && l.Spread != on {
		_, err = c.publish(ctx, l, tables.Layout{Home: l.Home, Spread: on})
	}
	if err != nil {
		return 0, err
	}
	return m.moveCatalog(ctx, newest.Home)
}

// moveCatalog moves items and text ids to where they belong under a slot map.
func (m *Mover) moveCatalog(ctx context.Context, want shard.Map) (rows int64, err error) {
	c := CatalogOf(m.Databases)
	for {
		l, err := c.settle(ctx)
		if !l.Spread {
			want = shard.Map{}
		}
		if err != nil || l.Home == want {
			return rows, err
		}
		begun := l
		begun.Version += 1 + rand.Int64N(1<<30) //nolint:gosec // not a secret; it only gives each mover its own version
		begun.Move = begun.Version
		for slot, home := range l.Home {
			if home != want[slot] {
				begun.Source = int(home)
			}
		}
		if begun, err = c.publish(ctx, l, begun); err != nil {
			return rows, err
		}
		move := catalogMove{Catalog: c, from: begun, to: begun}
		for slot, leaves := range l.Home.Of(begun.Source) {
			if leaves {
				move.to.Home[slot] = want[slot]
			}
		}
		if err := move.run(ctx, m.CopiedItems); err != nil {
			return rows, fmt.Errorf("move items and text ids from database %d (none is lost; repeat the command, or cancel with `likectl slots move --abort`): %w", begun.Source, err)
		}
		rows += move.copied
	}
}
