package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"os"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// Inspection describes the health of a database file.
type Inspection struct {
	// Version is the version of the SQLite library in this program.
	Version string
	// Schema is the file's schema version, and Known the newest that this program supports.
	Schema, Known int64
	// OldestCompatible is the version that a program must know to use the file. It is set only if Schema exceeds Known.
	OldestCompatible int64
	// Bytes is the database's size, and Unused the size of its free pages.
	Bytes, Unused int64
}

const selectInspection statement = `SELECT sqlite_version(), (SELECT max(version_id) FROM ` + schemaTable + ` WHERE is_applied = 1),
		(SELECT page_count * page_size FROM pragma_page_count, pragma_page_size),
		(SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size)`

// Inspect looks at a database file. It changes nothing.
func Inspect(ctx context.Context, path string) (found Inspection, err error) {
	steps, err := migrations.ReadDir("migrations") // the files are numbered from 1 without gaps
	if err != nil {
		return Inspection{}, err
	}
	if _, err := os.Stat(path); err != nil { // connecting would create a missing file
		return Inspection{}, likes.Errorf(likes.ErrUnavailable, "inspect: %w", err)
	}
	c, err := view(ctx, path)
	if err == nil {
		found.Known = int64(len(steps))
		err = c.query(ctx, selectInspection, 1, func(v []driver.Value) {
			found.Version, _ = v[0].(string)
			found.Schema, found.Bytes, found.Unused = number(v[1]), number(v[2]), number(v[3])
		})
		if err == nil && found.Schema > found.Known {
			oldest := statementf("SELECT max(oldest) FROM (%s)", tables.LaterMigrationsSQL(found.Known))
			err = c.query(ctx, oldest, 1, func(v []driver.Value) { found.OldestCompatible = number(v[0]) })
		}
		err = errors.Join(err, c.close())
	}
	if err != nil {
		return Inspection{}, likes.Errorf(likes.ErrUnavailable, "inspect %s: %w", path, explain(path, err))
	}
	return found, nil
}

// Verify checks a whole database file for corruption, and returns its item types. It is read-only, and safe while a
// server runs.
func Verify(ctx context.Context, path string) (types map[string]likes.ItemType, err error) {
	c, err := view(ctx, path)
	if err != nil {
		return nil, explain(path, err)
	}
	defer func() { err = errors.Join(err, c.close()) }()
	verdict := ""
	if err := c.query(ctx, "PRAGMA quick_check(1)", 1, func(v []driver.Value) { verdict, _ = v[0].(string) }); err != nil {
		return nil, explain(path, err)
	}
	if verdict != "ok" {
		return nil, damaged(path, errors.New(verdict))
	}
	types = make(map[string]likes.ItemType)
	err = c.query(ctx, "SELECT name, type FROM item_types", 1, func(v []driver.Value) {
		name, _ := v[0].(string)
		types[name] = likes.ItemType(number(v[1])) //nolint:gosec // the value was stored from an ItemType
	})
	return types, explain(path, err)
}

// View opens a read-only store and passes it to the given function, which must not close it. View changes nothing, and
// does not upgrade an old schema. It is safe while a server is running.
func View(ctx context.Context, path string, look func(*Store) error) error {
	if _, err := os.Stat(path); err != nil { // connecting would create a missing file
		return err
	}
	c, err := view(ctx, path)
	if err != nil {
		return explain(path, err)
	}
	s := &Store{path: path, readers: make(pool, 1)}
	s.readers <- c
	_ = c.query(ctx, "SELECT key FROM user_hash_key", 1, func(v []driver.Value) { // the oldest schemas have none
		key, _ := v[0].([]byte)
		copy(s.hashKey[:], key)
	})
	return errors.Join(look(s), c.close())
}

// view opens a file read-only. A file without a WAL is not open in any process, so view opens it as immutable.
// This stops SQLite from creating a WAL, which would be owned by the user who runs the inspection.
func view(ctx context.Context, path string) (*conn, error) {
	options := viewPragmas
	if _, err := os.Stat(path + "-wal"); err != nil {
		options += "&immutable=1"
	}
	return connect(ctx, path, options)
}
