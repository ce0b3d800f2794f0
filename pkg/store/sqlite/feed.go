package sqlite

import (
	"context"
	"database/sql/driver"
	"fmt"

	"likectl/pkg/store/sqlstore/tables"
)

const (
	createNotes statement = "CREATE TABLE IF NOT EXISTS likectl_notes (name TEXT PRIMARY KEY, text TEXT NOT NULL) STRICT, WITHOUT ROWID"

	// In likectl_changes, the columns k1 to k4 hold the key of the changed row.
	createFeed = createNotes + `;
		CREATE TABLE IF NOT EXISTS likectl_followers (source TEXT, follower TEXT, PRIMARY KEY (source, follower)) STRICT, WITHOUT ROWID;
		CREATE TABLE IF NOT EXISTS likectl_changes (
			id INTEGER PRIMARY KEY AUTOINCREMENT, follower TEXT NOT NULL, source TEXT NOT NULL, k1 ANY, k2 ANY, k3 ANY, k4 ANY) STRICT`

	// copierNote names a row in likectl_notes that disables the triggers. The row exists only inside a transaction of Write.
	copierNote = "copier"

	createTrigger = `
		CREATE TRIGGER IF NOT EXISTS likectl_feed_%[1]s_%[2]s AFTER %[2]s ON %[1]s
		WHEN NOT EXISTS (SELECT 1 FROM likectl_notes WHERE name = '` + copierNote + `') BEGIN
			SELECT RAISE(ABORT, 'this database is out of service: see likectl migrate status') FROM likectl_notes WHERE name = '` + tables.Closed + `';
			INSERT INTO likectl_changes (follower, source, %[3]s) SELECT follower, source, %[4]s FROM likectl_followers WHERE source = '%[1]s';
		END`
)

// triggerRows maps each trigger event to the row, new or old, from which the trigger reads the key. One row is
// enough for an update, because no statement changes a key.
var triggerRows = map[string]string{"insert": "new.", "update": "new.", "delete": "old."}

func (c *conn) setNote(ctx context.Context, name, text string) error {
	if err := c.exec(ctx, createNotes, 1); err != nil {
		return err
	}
	c.bindText(name)
	if text == "" {
		return c.exec(ctx, "DELETE FROM likectl_notes WHERE name = ?", 1)
	}
	c.bindText(text)
	return c.exec(ctx, "INSERT OR REPLACE INTO likectl_notes VALUES (?,?)", 1)
}

func (ts tableStore) SetNote(ctx context.Context, name, text string) error {
	return ts.s.write(ctx, "write the note "+name, func(ctx context.Context, w *conn) error { return w.setNote(ctx, name, text) })
}

func (ts tableStore) Note(ctx context.Context, name string) (text string, err error) {
	err = ts.read(ctx, "read the note "+name, func(c *conn) error {
		exists := false
		if err := c.query(ctx, "SELECT 1 FROM sqlite_schema WHERE name = 'likectl_notes'", 1, func([]driver.Value) { exists = true }); err != nil || !exists {
			return err
		}
		c.bindText(name)
		return c.query(ctx, "SELECT text FROM likectl_notes WHERE name = ?", 1, func(v []driver.Value) { text, _ = v[0].(string) })
	})
	return text, err
}

func (ts tableStore) Follow(ctx context.Context, follower string, followed []*tables.Table) error {
	return ts.s.write(ctx, "start recording changes", func(ctx context.Context, w *conn) error {
		if err := w.exec(ctx, createFeed, 1); err != nil {
			return err
		}
		for _, t := range followed {
			w.bindText(t.Name, follower)
			if err := w.exec(ctx, "INSERT OR IGNORE INTO likectl_followers VALUES (?,?)", 1); err != nil {
				return err
			}
			slots := tables.Join(t.KeyColumns(), ", ", func(i int, _ tables.Column) string { return fmt.Sprint("k", i+1) })
			for event, row := range triggerRows {
				if err := w.exec(ctx, statementf(createTrigger, t.Name, event, slots, tables.Names(row, t.KeyColumns())), 1); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (ts tableStore) Unfollow(ctx context.Context, follower string) error {
	return ts.s.write(ctx, "stop recording changes", func(ctx context.Context, w *conn) error {
		if err := w.exec(ctx, createFeed, 1); err != nil {
			return err
		}
		for _, table := range []string{"likectl_followers", "likectl_changes"} {
			w.bindText(follower)
			if err := w.exec(ctx, statementf("DELETE FROM %s WHERE follower = ?", table), 1); err != nil {
				return err
			}
		}
		var unused []string
		err := w.query(ctx, `SELECT name FROM sqlite_schema WHERE type = 'trigger' AND name GLOB 'likectl_feed_*'
			AND tbl_name NOT IN (SELECT source FROM likectl_followers)`, 1, func(v []driver.Value) { unused = append(unused, rowOf(v).Bytes) })
		for _, trigger := range unused {
			if err == nil {
				err = w.exec(ctx, statementf("DROP TRIGGER %s", trigger), 1)
			}
		}
		return err
	})
}

func (ts tableStore) Changes(ctx context.Context, follower string, after int64, limit int) (changes []tables.Change, err error) {
	err = ts.read(ctx, "read changes", func(c *conn) error {
		c.bindText(follower)
		c.bind(after, int64(limit))
		return c.query(ctx, "SELECT id, source, k1, k2, k3, k4 FROM likectl_changes WHERE follower = ? AND id > ? ORDER BY id LIMIT ?", 1, func(v []driver.Value) {
			source, _ := v[1].(string)
			changes = append(changes, tables.Change{ID: number(v[0]), Table: tables.Named(source), Key: rowOf(v[2:])})
		})
	})
	return changes, err
}

// Acknowledge deletes the follower's changes from the first given id to the last. There is only one writer, so
// changes commit in id order, and the range cannot hold a change that the follower has not seen.
func (ts tableStore) Acknowledge(ctx context.Context, follower string, ids []int64) error {
	if len(ids) == 0 {
		return nil
	}
	return ts.s.write(ctx, "acknowledge changes", func(ctx context.Context, w *conn) error {
		w.bindText(follower)
		w.bind(ids[0], ids[len(ids)-1])
		return w.exec(ctx, "DELETE FROM likectl_changes WHERE follower = ? AND id BETWEEN ? AND ?", 1)
	})
}
