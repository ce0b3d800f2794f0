package spool

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlite"
)

// DeleteUsers deletes the users' queued and rejected entries, and returns how many it deleted. Afterwards, neither
// the file nor its write-ahead log holds any trace of these users' entries, including those applied earlier.
//
// The caller must first record the erasure in the store. The store then rejects any entry that a concurrent Drain
// has already read.
func (s *Spool) DeleteUsers(ctx context.Context, users []likes.UserID) (int, error) {
	erased := make(map[likes.UserID]bool, len(users))
	for _, u := range users {
		if err := likes.CheckUser(u); err != nil {
			return 0, err
		}
		erased[u] = true
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	now := deletion{}
	err := s.write(ctx, "delete users' entries", func(tx *sql.Tx) error { return now.perform(context.WithoutCancel(ctx), tx, erased) })
	if err != nil {
		return 0, err
	}
	s.state.mu.Lock()
	s.state.deleted(now)
	for e := range s.state.latest {
		if erased[e.User] {
			delete(s.state.latest, e)
		}
	}
	s.state.mu.Unlock()
	return now.entries + now.aside, s.emptyWAL(ctx)
}

// RejectedUsers returns up to limit users who have rejected entries, in ascending order and starting after the
// given user. Callers use it to find users that another instance has erased.
func (s *Spool) RejectedUsers(ctx context.Context, after likes.UserID, limit int) ([]likes.UserID, error) {
	if s.Aside() == 0 {
		return nil, nil
	}
	users, err := usersOf(ctx, s.db, "SELECT DISTINCT user_id FROM rejected WHERE user_id > ? ORDER BY user_id LIMIT ?", int64(after), limit)
	if err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "read the users of rejected entries: %w", sqlite.Explain(s.path, err))
	}
	return users, nil
}

// Discard deletes the rejected entries with the given ids, and returns how many it deleted. Without ids, it
// deletes all rejected entries. It never deletes queued entries, because they were acknowledged to clients.
func (s *Spool) Discard(ctx context.Context, ids ...int64) (int, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	var now deletion
	err := s.write(ctx, "discard rejected entries", func(tx *sql.Tx) (err error) {
		ctx := context.WithoutCancel(ctx)
		if len(ids) == 0 {
			err = now.from(ctx, tx, "rejected", &now.aside, "TRUE")
		}
		for _, id := range ids {
			if err == nil {
				err = now.from(ctx, tx, "rejected", &now.aside, "id = ?", id)
			}
		}
		if err == nil {
			now.oldest, err = first(ctx, tx)
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	s.state.mu.Lock()
	s.state.deleted(now)
	s.state.mu.Unlock()
	return now.aside, s.emptyWAL(ctx)
}

// emptyWAL checkpoints and truncates the write-ahead log, which still holds deleted data.
func (s *Spool) emptyWAL(ctx context.Context) error {
	var busy, frames, moved int
	err := s.db.QueryRowContext(context.WithoutCancel(ctx), "PRAGMA wal_checkpoint(TRUNCATE)").Scan(&busy, &frames, &moved)
	switch {
	case err != nil:
		return likes.Errorf(likes.ErrUnavailable, "the user's entries are deleted, but %s-wal may hold copies; repeat it: %w", s.path, sqlite.Explain(s.path, err))
	case busy != 0:
		return likes.Errorf(likes.ErrUnavailable, "the user's entries are deleted, but %s-wal may hold copies, since another program reads the spool; repeat it", s.path)
	default:
		return nil
	}
}

// deletion is the result of deleting entries: their number and size, and the time of the oldest entry that is
// still queued.
type deletion struct {
	entries, aside int
	bytes          int64
	oldest         time.Time
}

// perform deletes the users' entries. It first lists the users in the spool,
// since a bulk erasure usually matches none of them.
func (d *deletion) perform(ctx context.Context, tx *sql.Tx, erased map[likes.UserID]bool) error {
	there, err := usersOf(ctx, tx, "SELECT user_id FROM entries UNION SELECT user_id FROM rejected")
	if err != nil {
		return err
	}
	for _, user := range there {
		if !erased[user] {
			continue
		}
		for table, n := range map[string]*int{"entries": &d.entries, "rejected": &d.aside} {
			if err := d.from(ctx, tx, table, n, "user_id = ?", int64(user)); err != nil {
				return err
			}
		}
	}
	d.oldest, err = first(ctx, tx)
	return err
}

// from deletes the matching rows of a table. It adds their number to *n, and their size to d.bytes.
func (d *deletion) from(ctx context.Context, tx *sql.Tx, table string, n *int, where string, args ...any) error {
	var rows int
	var bytes int64
	sum := "SELECT count(*), coalesce(sum(length(data) + ?), 0) FROM " + table + " WHERE " + where
	if err := tx.QueryRowContext(ctx, sum, append([]any{rowBytes}, args...)...).Scan(&rows, &bytes); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "DELETE FROM "+table+" WHERE "+where, args...); err != nil {
		return err
	}
	*n += rows
	d.bytes += bytes
	return nil
}

// usersOf returns the users that a query finds.
func usersOf(ctx context.Context, q querier, query string, args ...any) (users []likes.UserID, err error) {
	rows, err := q.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		var u int64
		if err := rows.Scan(&u); err != nil {
			return nil, err
		}
		users = append(users, likes.UserID(u))
	}
	return users, rows.Err()
}
