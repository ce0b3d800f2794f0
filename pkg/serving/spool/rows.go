package spool

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"likectl/pkg/likes"
)

// schema is the current schema version. It is stored in SQLite's user_version.
const schema = 1

// The user id has its own column, so that erasing a user also finds entries whose data is corrupt.
const (
	tables = `CREATE TABLE entries (id INTEGER PRIMARY KEY, spooled_at INTEGER NOT NULL, user_id INTEGER NOT NULL, data BLOB NOT NULL) STRICT;
		CREATE TABLE rejected (id INTEGER PRIMARY KEY, spooled_at INTEGER NOT NULL, user_id INTEGER NOT NULL, data BLOB NOT NULL,
			rejected_at INTEGER NOT NULL, reason TEXT NOT NULL) STRICT;
		PRAGMA user_version = 1`

	insertEntry    = "INSERT INTO entries (id, spooled_at, user_id, data) VALUES (?,?,?,?)"
	deleteEntry    = "DELETE FROM entries WHERE id = ?"
	rejectEntry    = "INSERT INTO rejected SELECT id, spooled_at, user_id, data, ?, ? FROM entries WHERE id = ?"
	selectEntries  = "SELECT id, spooled_at, data FROM entries WHERE id > ? ORDER BY id LIMIT ?"
	selectRejected = "SELECT id, spooled_at, data, rejected_at, reason FROM rejected WHERE id > ? ORDER BY id LIMIT ?"
	selectFirst    = "SELECT spooled_at FROM entries ORDER BY id LIMIT 1"
)

// Entry is one operation in the spool.
type Entry struct {
	// ID increases in the order in which operations were spooled.
	ID int64
	// At is when the operation was spooled, by this machine's clock and with microsecond precision.
	At       time.Time
	Mutation likes.Mutation
	// Err is set if the entry is corrupt, in which case it has no mutation.
	Err error

	bytes int64
	texts texts
}

// Rejected is an entry that can never be applied.
type Rejected struct {
	Entry
	RejectedAt time.Time
	Reason     string
}

// createTables creates the tables if the file is new. It returns an error if the file has a newer schema version.
func createTables(ctx context.Context, tx *sql.Tx, path string) error {
	version := 0
	if err := tx.QueryRowContext(ctx, "PRAGMA user_version").Scan(&version); err != nil {
		return err
	}
	switch {
	case version > schema:
		return fmt.Errorf("the spool %s has schema %d and this likectl knows up to %d: a newer version has written it; "+
			"nothing was changed and what is in it is safe; run that version or a later one", path, version, schema)
	case version == schema:
		return nil
	}
	_, err := tx.ExecContext(ctx, tables)
	return err
}

// insertAll inserts the entries of all requests. It numbers them consecutively, starting with the given id.
func insertAll(ctx context.Context, tx *sql.Tx, first int64, rs []request) (err error) {
	insert, err := tx.PrepareContext(ctx, insertEntry)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, insert.Close()) }()
	id := first
	for _, r := range rs {
		for i, m := range r.ms {
			if _, err := insert.ExecContext(ctx, id, r.at.UnixMicro(), int64(m.Edge.User), r.data[i]); err != nil {
				return err
			}
			id++
		}
	}
	return nil
}

// querier is a database or a transaction.
type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// entries returns up to limit entries after an id, in order.
func entries(ctx context.Context, q querier, after int64, limit int) (all []Entry, err error) {
	rows, err := q.QueryContext(ctx, selectEntries, after, limit)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		var id, at int64
		var data []byte
		if err := rows.Scan(&id, &at, &data); err != nil {
			return nil, err
		}
		all = append(all, newEntry(id, at, data))
	}
	return all, rows.Err()
}

// rejected returns up to limit rejected entries after an id.
func rejected(ctx context.Context, q querier, after int64, limit int) (all []Rejected, err error) {
	rows, err := q.QueryContext(ctx, selectRejected, after, limit)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		var id, at, rejectedAt int64
		var data []byte
		var reason string
		if err := rows.Scan(&id, &at, &data, &rejectedAt, &reason); err != nil {
			return nil, err
		}
		all = append(all, Rejected{newEntry(id, at, data), time.UnixMicro(rejectedAt).UTC(), reason})
	}
	return all, rows.Err()
}

func newEntry(id, at int64, data []byte) Entry {
	e := Entry{ID: id, At: time.UnixMicro(at).UTC(), bytes: size(data)}
	e.texts, data = unwrap(data)
	e.Mutation, e.Err = decode(data)
	return e
}

// first returns when the oldest queued entry was spooled, or the zero time if the queue is empty.
func first(ctx context.Context, q querier) (time.Time, error) {
	var at int64
	err := q.QueryRowContext(ctx, selectFirst).Scan(&at)
	if errors.Is(err, sql.ErrNoRows) {
		return time.Time{}, nil
	}
	return time.UnixMicro(at), err
}

// makeFolder creates dir and returns the folders to fsync: dir and its
// ancestors, up to the first that already existed.
func makeFolder(dir string) (changed []string, err error) {
	changed = []string{dir}
	for at := dir; ; at = filepath.Dir(at) {
		if _, err := os.Stat(at); !errors.Is(err, os.ErrNotExist) {
			break
		}
		changed = append(changed, filepath.Dir(at))
	}
	return changed, os.MkdirAll(dir, 0o700)
}
