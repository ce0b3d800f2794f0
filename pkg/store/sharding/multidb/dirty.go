package multidb

import (
	"context"
	"time"

	"likectl/pkg/store"
)

// tagged makes a dirty row's id unique across databases.
func tagged(cluster int, id int64) int64 { return int64(cluster)<<databaseShift | id }

// Dirty implements [store.DirtyLog]. It takes rows from the databases in turn, oldest first within each, so that
// no database is starved. It cannot sort all rows by age, because the databases' clocks are not comparable.
func (s *Store) Dirty(ctx context.Context, age time.Duration, limit int) ([]store.Dirty, error) {
	each, most := make([][]store.Dirty, len(s.dbs)), 0
	err := s.forEachDB(func(c int, db Member) (err error) {
		each[c], err = db.Dirty(ctx, age, limit)
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, rows := range each {
		most = max(most, len(rows))
	}
	var all []store.Dirty
	for i := 0; i < most; i++ {
		for c, rows := range each {
			if i < len(rows) && len(all) < limit {
				all = append(all, store.Dirty{ID: tagged(c, rows[i].ID), Keys: rows[i].Keys})
			}
		}
	}
	return all, nil
}

// Clean implements [store.DirtyLog].
func (s *Store) Clean(ctx context.Context, ids []int64) error {
	by := make([][]int64, len(s.dbs))
	for _, id := range ids {
		if c := int(id >> databaseShift); c >= 0 && c < len(by) { // ignore ids of unknown databases
			by[c] = append(by[c], id&store.MaxDirtyID)
		}
	}
	return s.forEachDB(func(c int, db Member) error {
		if len(by[c]) == 0 {
			return nil
		}
		return db.Clean(ctx, by[c])
	})
}

// DirtyRows implements [store.DirtyLog] by summing over the databases.
func (s *Store) DirtyRows(ctx context.Context, limit int) (rows int, oldest time.Duration, err error) {
	n, age := make([]int, len(s.dbs)), make([]time.Duration, len(s.dbs))
	err = s.forEachDB(func(c int, db Member) (err error) {
		n[c], age[c], err = db.DirtyRows(ctx, limit)
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	for c := range n {
		rows, oldest = rows+n[c], max(oldest, age[c])
	}
	return min(rows, limit), oldest, nil
}
