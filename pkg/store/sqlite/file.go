package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"

	"likectl/pkg/likes"
)

// Helpers for packages that keep their own SQLite file, with the same
// durability and error messages as the store.

const (
	filePragmas = commonPragmas + "&_pragma=temp_store(MEMORY)&_pragma=journal_size_limit(67108864)&_pragma=secure_delete(1)&_txlock=immediate"
	// Read-only access leaves the file's journal mode unchanged.
	viewPragmas = "?mode=ro&_pragma=busy_timeout(5000)&_pragma=query_only(1)"
)

// OpenFile opens a database file, creating it with mode 0600 if needed. It uses one connection with WAL mode,
// synchronous=FULL, secure deletion and immediate transactions. Errors are ErrUnavailable.
func OpenFile(ctx context.Context, path string) (*sql.DB, error) {
	if err := createPrivate(path); err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "create database: %w", err)
	}
	return openFile(ctx, path, filePragmas)
}

// ViewFile opens an existing database file read-only. Another process may have it open.
func ViewFile(ctx context.Context, path string) (*sql.DB, error) {
	return openFile(ctx, path, viewPragmas)
}

func openFile(ctx context.Context, path, pragmas string) (*sql.DB, error) {
	connector, err := sqlite.NewConnector(dsn(path, pragmas))
	if err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "open database %s: %w", path, err)
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(1)
	mode := ""
	err = db.QueryRowContext(ctx, "PRAGMA journal_mode").Scan(&mode)
	if err == nil && mode != "wal" {
		err = fmt.Errorf("its journal mode is %q and not WAL: it must be on a local file system", mode)
	}
	if err != nil {
		return nil, errors.Join(likes.Errorf(likes.ErrUnavailable, "open database: %w", Explain(path, err)), db.Close())
	}
	return db, nil
}

// Explain adds the consequence and the remedy to a SQLite error. It returns
// other errors unchanged.
func Explain(path string, err error) error { return explain(path, err) }

// MayHaveCommitted reports whether a COMMIT that failed with err could still take effect during crash recovery.
func MayHaveCommitted(err error) bool { return mayHaveCommitted(err) }

// IsDamaged reports whether an error means that the file is corrupt.
func IsDamaged(err error) bool { return code(err)&primary == lib.SQLITE_CORRUPT }
