package sqlite

import (
	"context"
	"database/sql/driver"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

var _ ids.Store = (*Store)(nil)

const (
	selectNames statement = `SELECT n.key_number, n.digest, n.name FROM (VALUES {(?)}) AS k CROSS JOIN text_ids AS n ON n.key_number = k.column1`
	insertNames statement = `INSERT INTO text_ids (key_number, digest, name) VALUES {(?,?,?)} ON CONFLICT DO NOTHING`

	// eraseName clears a user's text id. An integer user id may by chance equal the key of an item's text id, so the
	// second condition excludes item keys.
	eraseName statement = `UPDATE text_ids SET name = '' WHERE key_number = ? AND key_number < ?`
)

// Names implements [ids.Store].
func (s *Store) Names(ctx context.Context, keys []int64) (entries []ids.Entry, err error) {
	err = s.read(ctx, "read text ids", func(r *conn) error {
		entries, err = r.names(uninterrupted(ctx), keys)
		return err
	})
	return entries, err
}

func (c *conn) names(ctx context.Context, keys []int64) (entries []ids.Entry, err error) {
	for part := range slices.Chunk(keys, maxRows) {
		rows := padded(len(part))
		c.bind(part...)
		c.bindNulls(rows - len(part))
		err := c.query(ctx, selectNames, rows, func(v []driver.Value) {
			text, _ := v[2].(string)
			entries = append(entries, ids.Entry{Key: number(v[0]), Digest: number(v[1]), Text: text})
		})
		if err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// AddNames implements [ids.Store].
func (s *Store) AddNames(ctx context.Context, entries []ids.Entry) (stored []ids.Entry, err error) {
	err = s.write(ctx, "store text ids", func(ctx context.Context, w *conn) error {
		entries, err := s.withoutErasedNames(ctx, w, entries)
		if err != nil {
			return err
		}
		var inserted int64
		for rest := entries; len(rest) > 0; {
			n := chunk(len(rest))
			for _, e := range rest[:n] {
				w.bind(e.Key, e.Digest)
				w.bindText(e.Text)
			}
			if err := w.exec(ctx, insertNames, n); err != nil {
				return err
			}
			if err := w.query(ctx, "SELECT changes()", 1, func(v []driver.Value) { inserted += number(v[0]) }); err != nil {
				return err
			}
			rest = rest[n:]
		}
		if stored = entries; inserted < int64(len(entries)) {
			stored, err = w.names(ctx, ids.KeysOf(entries))
		}
		return err
	})
	return stored, err
}

// withoutErasedNames returns a copy of the entries without the texts of erased users. Such a user's row may have been
// missing when the erasure cleared it.
func (s *Store) withoutErasedNames(ctx context.Context, w *conn, entries []ids.Entry) ([]ids.Entry, error) {
	entries = slices.Clone(entries)
	for i, e := range entries {
		if hash := s.HashUser(likes.UserID(e.Key)); e.Key < ids.FirstItem && s.erasedFilter.mayHave(hash) {
			if _, erased, err := w.erasure(ctx, hash); err != nil {
				return nil, err
			} else if erased {
				entries[i].Text = ""
			}
		}
	}
	return entries, nil
}
