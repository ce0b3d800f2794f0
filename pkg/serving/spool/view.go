package spool

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlite"
)

// View reads a spool that another process may have open. It takes no lock and
// changes nothing.
type View struct {
	path string
	db   *sql.DB
}

// OpenView opens a spool read-only. It returns fs.ErrNotExist if there is none.
func OpenView(ctx context.Context, path string) (*View, error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, &missingError{path}
	} else if err != nil {
		return nil, fmt.Errorf("inspect the spool: %w", err)
	}
	db, err := sqlite.ViewFile(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("inspect the spool: %w", err)
	}
	v := &View{path, db}
	version := 0
	if err = db.QueryRowContext(ctx, "PRAGMA user_version").Scan(&version); err == nil && version != schema {
		err = fmt.Errorf("its schema is %d and this likectl knows %d: run the version that has written it", version, schema)
	}
	if err != nil {
		return nil, errors.Join(v.failed(err), v.Close())
	}
	return v, nil
}

type missingError struct{ path string }

func (e *missingError) Error() string {
	return fmt.Sprintf("there is no spool %s: no server of tier 2 or higher has run with this data folder; set another one with --data", e.path)
}

func (e *missingError) Unwrap() error { return fs.ErrNotExist }

// Close closes the file.
func (v *View) Close() error { return v.db.Close() }

// Status summarizes a spool's contents.
type Status struct {
	// Entries is the number of queued entries, and Rejected is the number of rejected entries. Bytes is the size
	// of both together, including row overhead.
	Entries, Rejected int
	Bytes             int64
	// Oldest and Newest are the times at which the first and the last queued entry were added. They are zero if
	// the queue is empty.
	Oldest, Newest time.Time
}

// Status reads the summary from one snapshot.
func (v *View) Status(ctx context.Context) (Status, error) {
	const query = `SELECT (SELECT count(*) FROM entries), (SELECT count(*) FROM rejected),
		(SELECT coalesce(sum(length(data) + ?1), 0) FROM entries) + (SELECT coalesce(sum(length(data) + ?1), 0) FROM rejected),
		(SELECT spooled_at FROM entries ORDER BY id LIMIT 1), (SELECT spooled_at FROM entries ORDER BY id DESC LIMIT 1)`
	var st Status
	var oldest, newest sql.NullInt64
	err := v.db.QueryRowContext(ctx, query, rowBytes).Scan(&st.Entries, &st.Rejected, &st.Bytes, &oldest, &newest)
	if err != nil {
		return Status{}, v.failed(err)
	}
	if oldest.Valid {
		st.Oldest, st.Newest = time.UnixMicro(oldest.Int64).UTC(), time.UnixMicro(newest.Int64).UTC()
	}
	return st, nil
}

// StatusIn returns the status of a data folder's spool, or the zero Status if
// it has no spool.
func StatusIn(ctx context.Context, dataDir string) (Status, error) {
	v, err := OpenView(ctx, PathIn(dataDir))
	if errors.Is(err, fs.ErrNotExist) {
		return Status{}, nil
	}
	if err != nil {
		return Status{}, err
	}
	st, err := v.Status(ctx)
	return st, errors.Join(err, v.Close())
}

// Entries returns up to limit queued entries that follow the given id, oldest first. Pass 0 to start at the
// beginning.
func (v *View) Entries(ctx context.Context, after int64, limit int) ([]Entry, error) {
	all, err := entries(ctx, v.db, after, limit)
	return all, v.failed(err)
}

// Rejected returns up to limit rejected entries after an id.
func (v *View) Rejected(ctx context.Context, after int64, limit int) ([]Rejected, error) {
	all, err := rejected(ctx, v.db, after, limit)
	return all, v.failed(err)
}

func (v *View) failed(err error) error {
	if err == nil {
		return nil
	}
	return likes.Errorf(likes.ErrUnavailable, "read the spool: %w", sqlite.Explain(v.path, err))
}
