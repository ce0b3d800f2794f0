package clusters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"likectl/pkg/journal"
	"likectl/pkg/ladder"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/slots"
	"likectl/pkg/store/tables"
)

// After a database has refused rows, a call pauses for firstPause and then for twice as long each time. From
// takeOverAt on it no longer waits for the mover, and after lastPause it fails.
const firstPause, takeOverAt, lastPause = 4 * time.Millisecond, 64 * time.Millisecond, 256 * time.Millisecond

// router finds the databases of items and text ids. Its layout may be outdated, since a database refuses the rows
// that it does not have.
type router struct {
	catalog slots.Catalog // nil if the databases cannot divide the rows
	layout  atomic.Pointer[tables.Layout]
	guards  atomic.Pointer[[]ladder.Guard]
	flight  singleflight.Group
}

func newRouter(dbs []DB) *router {
	r := &router{catalog: slots.CatalogOf(dbs)}
	r.layout.Store(new(tables.Layout))
	for _, db := range dbs[1:] {
		if part, ok := db.(catalogPart); ok {
			part.RequireLayout()
		}
	}
	return r
}

// learn reads a database's layout, and keeps it if it is the newest.
func (r *router) learn(ctx context.Context, c int) (tables.Layout, error) {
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

// Layout returns the newest layout of the databases that respond within a second. Call it at the start: the first
// database may have been restored to a time when it had all items.
func (s *Store) Layout(ctx context.Context) tables.Layout {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	together(len(s.dbs), func(c int) error { _, err := s.learn(ctx, c); return err })
	return *s.layout.Load()
}

// otherError is a failure of a database other than the first.
type otherError struct{ error }

func (e otherError) Unwrap() error { return e.error }

// Guard puts the reads and writes of items and text ids behind the circuit breakers of the databases. The first
// database's is left to the caller, who gets it in a form that ignores the others' failures.
func (s *Store) Guard(all []ladder.Guard) func(context.Context, func(context.Context) error) error {
	s.guards.Store(&all)
	return func(ctx context.Context, step func(context.Context) error) error { return guard(ctx, all[0], step) }
}

// guard hides from a circuit breaker the errors that say nothing about its database's health.
func guard(ctx context.Context, g ladder.Guard, step func(context.Context) error) error {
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

// in runs a step against one database.
func (s *Store) in(ctx context.Context, c int, step func(context.Context) error) (err error) {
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

// refusedError is a database's [tables.ErrElsewhere].
type refusedError struct {
	error
	database int
}

func (e refusedError) Unwrap() error { return e.error }

// routed repeats a call with a newer layout for as long as a database refuses it.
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
			return s.learn(ctx, refused.database)
		}):
		}
		if s.layout.Load() == l && retry.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// byHome divides n arguments among their databases, and calls f for each part concurrently. A part that has
// succeeded is not repeated. If withFirst is set, the first database gets a part even if that is empty.
func (s *Store) byHome(ctx context.Context, n int, item func(int) likes.Item, withFirst bool, f func(context.Context, part) error) error {
	done := make([]bool, n)
	return s.routed(ctx, func(l *tables.Layout) error {
		parts := make([]part, len(s.dbs))
		for i := range n {
			if c := l.Home.Cluster(item(i)); !done[i] {
				parts[c] = part{c, append(parts[c].at, i)}
			}
		}
		first := parts[0]
		if parts = slices.DeleteFunc(parts, func(p part) bool { return p.at == nil }); withFirst && first.at == nil {
			parts = append(parts, first)
		}
		return cmp.Or(together(len(parts), func(i int) error {
			p := parts[i]
			if err := s.in(ctx, p.cluster, func(ctx context.Context) error { return f(ctx, p) }); err != nil {
				return err
			}
			if p.cluster == 0 {
				withFirst = false
			}
			for _, at := range p.at {
				done[at] = true
			}
			return nil
		})...)
	})
}

// hasCatalog reports whether a database has items, text ids or, as the first, blocks and follows.
func hasCatalog(l *tables.Layout, c int) bool {
	return c == 0 || slices.Contains(l.Home[:], uint8(c)) //nolint:gosec // at most 256 databases
}

// inEach calls f for each database of a layout in turn. It is for scans, which a database cannot check by key, so it
// checks the database's layout before and after. It bypasses the circuit breakers, which a long scan would open.
func (s *Store) inEach(ctx context.Context, l *tables.Layout, f func(ctx context.Context, c int) error) error {
	for c := range s.dbs {
		if !hasCatalog(l, c) {
			continue
		}
		before, err := s.learn(ctx, c)
		if err == nil {
			err = f(ctx, c)
		}
		if err != nil {
			return err
		}
		if after, err := s.learn(ctx, c); err != nil {
			return err
		} else if after != before || after.Home.Of(c) != l.Home.Of(c) {
			return refusedError{errElsewhere, c}
		}
	}
	return nil
}

var errElsewhere = likes.Errorf(likes.ErrUnavailable, "%w", tables.ErrElsewhere)

// scanHomes merges a page of rows from all databases, without the copies that a move makes.
func scanHomes[R any](ctx context.Context, s *Store, limit int, home func(*tables.Layout, R) int, compare func(a, b R) int,
	read func(ctx context.Context, c int, last *R) ([]R, error),
) (all []R, err error) {
	err = s.routed(ctx, func(l *tables.Layout) error {
		all = nil
		return s.inEach(ctx, l, func(ctx context.Context, c int) error {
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

// FollowJournals returns a reader for each database. Only those with a part of the catalog are queried.
func (s *Store) FollowJournals() []journal.Reader {
	all := make([]journal.Reader, len(s.dbs))
	for c, db := range s.dbs {
		read, seen := as[journal.Store](db).FollowJournal(), s.layout.Load()
		all[c] = func(ctx context.Context) ([]journal.Bucket, error) {
			was, l := seen, s.layout.Load()
			if seen = l; hasCatalog(l, c) {
				return read(ctx)
			}
			if l != was { // rows may have been read from it since the last poll
				return []journal.Bucket{journal.All}, nil
			}
			return nil, nil
		}
	}
	return all
}
