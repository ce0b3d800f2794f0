package multidb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore/tables"
)

// When a database rejects a call because it does not own the rows, the call is retried after a pause. The pause starts
// at firstPause and doubles each time. Once the pause reaches takeOverAt, the caller stops waiting for the process that
// is moving the rows, and completes the change of ownership itself. After lastPause, the call fails.
const firstPause, takeOverAt, lastPause = 4 * time.Millisecond, 64 * time.Millisecond, 256 * time.Millisecond

// router finds the database that has an item or a text id. An outdated layout is safe to use, because a database
// rejects calls for rows that it does not own.
type router struct {
	catalog slots.Catalog // nil if the databases do not support spreading items and text ids
	layout  atomic.Pointer[tables.Layout]
	guards  atomic.Pointer[[]breaker.Breaker]
	flight  singleflight.Group

	// parts has an entry for each database, which is nil if the database lacks the methods.
	parts []catalogPart
}

func newRouter(dbs []Member) *router {
	r := &router{catalog: slots.CatalogOf(dbs), parts: make([]catalogPart, len(dbs))}
	r.layout.Store(new(tables.Layout))
	for c, db := range dbs {
		if r.parts[c], _ = db.(catalogPart); c > 0 && r.parts[c] != nil {
			r.parts[c].RequireLayout()
		}
	}
	return r
}

// refreshLayout reads the layout stored in database c. The router adopts that layout if it is newer than the one in use.
func (r *router) refreshLayout(ctx context.Context, c int) (tables.Layout, error) {
	if r.catalog == nil {
		return tables.Layout{}, nil
	}
	l, err := r.catalog[c].Layout(ctx)
	for err = cmp.Or(err, r.catalog.Check(&l)); err == nil; {
		if known := r.layout.Load(); known.Version >= l.Version || r.layout.CompareAndSwap(known, &l) {
			break
		}
	}
	return l, err
}

// Layout returns the newest layout among the databases that respond within a second. Call it at startup, because
// the first database may have been restored from a backup in which it still owned all items.
func (s *Store) Layout(ctx context.Context) tables.Layout {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	runConcurrently(len(s.dbs), func(c int) error { _, err := s.refreshLayout(ctx, c); return err })
	return *s.layout.Load()
}

// Divided reports whether items and text ids were spread over the databases when the layout was last read.
func (s *Store) Divided() bool { return s.layout.Load().Divided() }

// HomeOf returns the database that had an item's row when the layout was last read.
func (s *Store) HomeOf(item likes.Item) int { return s.layout.Load().Home.Database(item) }

// otherError is a failure of a database other than the first.
type otherError struct{ error }

func (e otherError) Unwrap() error { return e.error }

// Guard sets one circuit breaker per database, to protect reads and writes of items and text ids. The store applies all
// breakers itself, except that of the first database. Guard returns a function that applies this remaining breaker, and
// the caller wraps its calls to the store in that function. Failures of other databases do not trip that breaker.
func (s *Store) Guard(all []breaker.Breaker) func(context.Context, func(context.Context) error) error {
	s.guards.Store(&all)
	return func(ctx context.Context, step func(context.Context) error) error { return guard(ctx, all[0], step) }
}

// guard runs step behind the circuit breaker g. Errors that say nothing about the health of g's database are
// returned, but do not count as failures.
func guard(ctx context.Context, g breaker.Breaker, step func(context.Context) error) error {
	var hidden error
	err := g.Do(ctx, func(ctx context.Context) error {
		err := step(ctx)
		if err != nil && (errors.Is(err, tables.ErrElsewhere) || errors.As(err, new(otherError))) {
			hidden, err = err, nil
		}
		return err
	})
	return cmp.Or(hidden, err)
}

// runOnDB runs step against database c, behind that database's circuit breaker unless c is 0.
func (s *Store) runOnDB(ctx context.Context, c int, step func(context.Context) error) (err error) {
	if guards := s.guards.Load(); c > 0 && guards != nil {
		err = guard(ctx, (*guards)[c], step)
	} else {
		err = step(ctx)
	}
	if errors.Is(err, tables.ErrElsewhere) {
		return refusedError{err, c}
	} else if c > 0 && err != nil {
		return otherError{err}
	}
	return err
}

// refusedError wraps [tables.ErrElsewhere] with the number of the database that returned it.
type refusedError struct {
	error
	database int
}

func (e refusedError) Unwrap() error { return e.error }

// routed runs call with the current layout. If a database does not own the requested rows, routed reloads the
// layout and retries, for a limited time.
func (s *Store) routed(ctx context.Context, call func(*tables.Layout) error) error {
	for pause := firstPause; ; pause *= 2 {
		l := s.layout.Load()
		err := call(l)
		refused, ok := errors.AsType[refusedError](err)
		if !ok || pause > lastPause || s.catalog == nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-s.flight.DoChan(fmt.Sprint(refused.database, pause >= takeOverAt), func() (any, error) {
			if pause >= takeOverAt {
				_ = s.catalog.TakeOver(ctx, *l, refused.database) // if it fails, the call is refused again
			}
			return s.refreshLayout(ctx, refused.database)
		}):
		}
		if s.layout.Load() == l && retry.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// byHome groups n arguments by the database that owns their item, and calls f for each group concurrently. A retry
// skips the groups that have succeeded. If withFirst is set, f is called for the first database even if its group is
// empty.
func (s *Store) byHome(ctx context.Context, n int, item func(int) likes.Item, withFirst bool, f func(context.Context, part) error) error {
	done := make([]bool, n)
	return s.routed(ctx, func(l *tables.Layout) error {
		all := make([]part, len(s.dbs))
		for i := range n {
			if c := l.Home.Database(item(i)); !done[i] {
				all[c] = part{c, append(all[c].at, i)}
			}
		}
		first := all[0]
		parts := slices.DeleteFunc(all, func(p part) bool { return p.at == nil })
		if withFirst && first.at == nil {
			parts = append(parts, first)
		}
		return cmp.Or(runConcurrently(len(parts), func(i int) error {
			p := parts[i]
			if err := s.runOnDB(ctx, p.database, func(ctx context.Context) error { return f(ctx, p) }); err != nil {
				return err
			}
			if p.database == 0 {
				withFirst = false
			}
			for _, at := range p.at {
				done[at] = true
			}
			return nil
		})...)
	})
}

// hasCatalog reports whether database c stores any part of the catalog. Database 0 always does, since it has the
// blocks and follows.
func hasCatalog(l *tables.Layout, c int) bool {
	return c == 0 || slices.Contains(l.Home[:], uint8(c)) //nolint:gosec // there are at most 256 databases
}

// scanEachDB calls f for each database in the layout, one at a time. It is meant for scans, and bypasses the circuit breakers
// because a long scan would trip them.
//
// A database normally rejects a query for keys that it does not own, but a scan names no keys. Instead, scanEachDB reads the
// database's layout before and after calling f. It fails if that layout has changed or disagrees with l.
func (s *Store) scanEachDB(ctx context.Context, l *tables.Layout, f func(ctx context.Context, c int) error) error {
	for c := range s.dbs {
		if !hasCatalog(l, c) {
			continue
		}
		before, err := s.refreshLayout(ctx, c)
		if err == nil {
			err = f(ctx, c)
		}
		if err != nil {
			return err
		}
		if after, err := s.refreshLayout(ctx, c); err != nil {
			return err
		} else if after != before || after.Home.Of(c) != l.Home.Of(c) {
			return refusedError{errElsewhere, c}
		}
	}
	return nil
}

var errElsewhere = likes.Errorf(likes.ErrUnavailable, "%w", tables.ErrElsewhere)

// scanHomes reads rows from all databases and merges them into one page. It skips rows that a database does not
// own, such as copies made by a move.
func scanHomes[R any](ctx context.Context, s *Store, limit int, home func(*tables.Layout, R) int, compare func(a, b R) int,
	read func(ctx context.Context, c int, last *R) ([]R, error),
) (all []R, err error) {
	err = s.routed(ctx, func(l *tables.Layout) error {
		all = nil
		return s.scanEachDB(ctx, l, func(ctx context.Context, c int) error {
			for last, enough := (*R)(nil), len(all)+limit; ; {
				page, err := read(ctx, c, last)
				for _, r := range page {
					if last = &r; home(l, r) == c {
						all = append(all, r)
					}
				}
				if err != nil || len(page) < limit || len(all) >= enough {
					return err
				}
			}
		})
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, compare)
	return all[:min(limit, len(all))], nil
}

// FollowJournals returns a journal reader for each database. A reader queries its database only while that
// database stores part of the catalog.
func (s *Store) FollowJournals() []journal.Reader {
	all := make([]journal.Reader, len(s.dbs))
	for c, db := range s.dbs {
		read, seen := db.FollowJournal(), s.layout.Load()
		all[c] = func(ctx context.Context) (changed []journal.Bucket, err error) {
			l := s.layout.Load()
			if hasCatalog(l, c) {
				if changed, err = read(ctx); err != nil {
					return nil, err
				}
			}
			if l != seen { // a cached row may have come from another database than the one that has it now
				changed = []journal.Bucket{journal.All}
			}
			seen = l
			return changed, nil
		}
	}
	return all
}
