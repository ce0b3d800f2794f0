package sqlite

import (
	"database/sql/driver"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"

	"likectl/pkg/likes"
)

// hooks returns the write connection of an idle store, with its hooks.
func (s *Store) hooks(t *testing.T) (*conn, sqlite.HookRegisterer) {
	w := <-s.writer
	defer func() { s.writer <- w }()
	hooks, ok := w.Conn.(sqlite.HookRegisterer)
	require.True(t, ok)
	return w, hooks
}

// WatchWrites fails the test if a statement changes a row that its transaction has not reported to the memory.
func (s *Store) WatchWrites(t *testing.T) {
	w, hooks := s.hooks(t)
	hooks.RegisterPreUpdateHook(func(change sqlite.SQLitePreUpdateData) {
		if !w.written.all && !isReported(t, &change, w.written) {
			t.Errorf("a write to %s was not reported to the memory", change.TableName)
		}
	})
}

func isReported(t *testing.T, change *sqlite.SQLitePreUpdateData, written writeSet) bool {
	values := func(read func(...any) error) []driver.Value {
		row := make([]any, change.Count())
		if err := read(row...); err != nil {
			t.Error(err)
		}
		converted := make([]driver.Value, len(row))
		for i, v := range row {
			converted[i] = v
		}
		return converted
	}
	row := change.New
	if change.Op == lib.SQLITE_DELETE {
		row = change.Old
	}
	switch change.TableName {
	case "counters":
		return slices.Contains(written.items, keyOf(values(row)).Item)
	case "edges":
		return slices.Contains(written.users, likes.UserID(number(values(row)[3])))
	case "likectl_meta": // the probe negates the epoch twice
		return number(values(change.New)[1]) == -number(values(change.Old)[1])
	default:
		return true
	}
}
