package multidb

import (
	"fmt"
	"sync"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore/tables"
)

// DB has the reads and writes that a [Store] offers as if it were one database.
type DB interface {
	store.Edges
	store.Tallies
	store.Auditor
	store.Walker
	store.ItemTypes
	store.Catalog
	store.Owner
	store.Users
	store.Merges
	store.DirtyLog
	store.JobLocks
	store.Instances
	store.Sampler
	store.WriteProber
}

// Member is one of the databases of a [Store].
type Member interface {
	DB
	store.Transfer
	store.CatalogWriter
	ids.Store
	journal.Store
	visibility.RowSource
	visibility.Relations
	Tables() tables.Store
}

// Store presents several databases as one.
type Store struct {
	slots  *shard.Map // the slot map, fixed for the duration of a call
	follow *slots.Follower
	dbs    []Member
	*router
}

var _ DB = (*Store)(nil)

// New returns a store that divides the items among dbs according to m. The caller must close the databases. New returns
// ErrInvalid if m refers to a missing database, or if there are more than [shard.MaxDatabases] databases. The id of a
// dirty row cannot encode a higher database number.
//
// Erased users are recognized by a keyed hash of their id, so New also returns ErrInvalid if the databases have different
// hash keys. It cannot check a database that has not connected yet. The caller must do that later, as pkg/store/postgres
// does.
func New(m shard.Map, dbs []Member) (*Store, error) { return Following(slots.Static(m), dbs) }

// Following is like New, but follows the slot map as slots move between the databases.
func Following(f *slots.Follower, dbs []Member) (*Store, error) {
	if n := len(dbs); n < 1 || n > shard.MaxDatabases {
		return nil, likes.Errorf(likes.ErrInvalid, "%d databases, want 1 to %d", n, shard.MaxDatabases)
	}
	home := &f.Map().Home
	if n := home.Databases(); n > len(dbs) {
		return nil, likes.Errorf(likes.ErrInvalid, "slots are given to %d databases and there are %d: their items could not be liked", n, len(dbs))
	}
	var first store.UserHash
	for c, db := range dbs {
		hash := db.HashUser(1)
		if hash == (store.UserHash{}) {
			continue // this database has not responded yet
		}
		if first == (store.UserHash{}) {
			first = hash
		}
		if hash != first {
			return nil, likes.Errorf(likes.ErrInvalid, "database %d (%v) has another key for the hashes of erased users than the databases before it: "+
				"users erased in one could be liked for in the other; `likectl schema up` gives a new database the key", c, db)
		}
	}
	return &Store{slots: home, follow: f, dbs: dbs, router: newRouter(dbs)}, nil
}

// pinned returns a view of the store that keeps using the current slot map. A call must use one map throughout. Otherwise it
// could skip a moving slot's rows in both the old and the new database.
func (s *Store) pinned() *Store {
	home := &s.follow.Map().Home
	if home == s.slots {
		return s
	}
	return &Store{slots: home, follow: s.follow, dbs: s.dbs, router: s.router}
}

// String names the databases.
func (s *Store) String() string {
	if len(s.dbs) == 1 {
		return fmt.Sprint(s.dbs[0])
	}
	return fmt.Sprintf("%d databases, the first %v", len(s.dbs), s.dbs[0])
}

// dbOf returns the database that has an item.
func (s *Store) dbOf(item likes.Item) DB { return s.dbs[s.slots.Database(item)] }

// owns reports whether a database owns an item.
func (s *Store) owns(cluster int, item likes.Item) bool { return s.slots.Database(item) == cluster }

// part holds the indexes of a call's arguments that belong to one database.
type part struct {
	database int
	at       []int
}

// divide groups n arguments by database, keeping their order within each group.
func (s *Store) divide(n int, item func(i int) likes.Item) []part {
	by := make([]part, len(s.dbs))
	used := 0
	for i := range n {
		p := &by[s.slots.Database(item(i))]
		if p.at == nil {
			used++
		}
		p.at = append(p.at, i)
	}
	parts := make([]part, 0, used)
	for c := range by {
		if by[c].at != nil {
			parts = append(parts, part{c, by[c].at})
		}
	}
	return parts
}

// pick returns the elements that belong to p's database, in the order of p.at.
func pick[T any](p part, all []T) []T {
	some := make([]T, len(p.at))
	for i, at := range p.at {
		some[i] = all[at]
	}
	return some
}

// put is the inverse of pick. It copies one database's results to their positions in the combined result.
func put[T any](p part, some, all []T) {
	for i, at := range p.at {
		all[at] = some[i]
	}
}

// runConcurrently calls f(0) to f(n-1) concurrently and returns their errors by index. The last call runs in the
// caller's goroutine, so that a call for one database starts no goroutine.
func runConcurrently(n int, f func(i int) error) []error {
	errs := make([]error, n)
	var others sync.WaitGroup
	for i := range n - 1 {
		others.Go(func() { errs[i] = f(i) })
	}
	if n > 0 {
		errs[n-1] = f(n - 1)
	}
	others.Wait()
	return errs
}

// forEachDB calls f on every database concurrently, and returns the error of the
// lowest-numbered one that failed.
func (s *Store) forEachDB(f func(c int, db Member) error) error {
	for c, err := range runConcurrently(len(s.dbs), func(c int) error { return f(c, s.dbs[c]) }) {
		if err != nil {
			return s.wrapDBError(c, err)
		}
	}
	return nil
}

// wrapDBError adds the database's number to err, if there are several databases.
func (s *Store) wrapDBError(c int, err error) error {
	if err == nil || len(s.dbs) == 1 {
		return err
	}
	return fmt.Errorf("database %d: %w", c, err)
}

// limitPerDB returns the number of rows to request from each database: the limit divided evenly, rounded up. Rounding up
// cannot make the merged page exceed the limit. That page ends at the lowest key at which an unfinished database stopped,
// so every other unfinished database loses at least its last row.
func (s *Store) limitPerDB(limit int) int { return (limit + len(s.dbs) - 1) / len(s.dbs) }

// databaseShift is the bit position of the database number in a dirty row's id, above store.MaxDirtyID.
const databaseShift = 55
