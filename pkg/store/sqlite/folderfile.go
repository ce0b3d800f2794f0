package sqlite

import (
	"cmp"
	"context"
	"errors"

	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlstore/tables"
)

// This file checks a data folder's SQLite file before it is opened for writing. SQLite would otherwise make a new
// file in place of a lost one, or move the folder's WAL into a file that it does not belong to.

// CheckFolder fails if the file is missing, empty, unreadable as a database or another store's. It changes nothing.
func CheckFolder(ctx context.Context, folder string) error {
	if !datadir.HasDatabase(folder) {
		return datadir.CheckDatabase(folder)
	}
	err := View(ctx, datadir.DatabaseIn(folder), func(db *Store) error {
		closed, err := db.Tables().Note(ctx, tables.Closed)
		if err != nil || closed != "" { // an unfinished restore has a refusal of its own
			return err
		}
		return datadir.CheckStore(ctx, folder, db.Tables())
	})
	if IsDamaged(err) { // a lost or foreign WAL has a better cure
		return cmp.Or(CheckWhole(ctx, datadir.DatabaseIn(folder)), err)
	}
	if errors.Is(err, likes.ErrInvalid) {
		return err
	}
	return nil // an old schema has no notes, and opening the file reports anything else
}

// OpenFolder opens the database of a locked folder with [sqlite.Open] or [sqlite.OpenCached]. It refuses one that has lost commits.
func OpenFolder(ctx context.Context, dir *datadir.Dir, open func(context.Context, string) (*Store, error)) (*Store, error) {
	if err := CheckWhole(ctx, dir.Database()); err != nil {
		return nil, err
	}
	db, err := open(ctx, dir.Database())
	if err != nil {
		return nil, err
	}
	if err := db.KeepMark(ctx); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}
