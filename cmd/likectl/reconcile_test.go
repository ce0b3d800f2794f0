package main

import (
	"database/sql"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReconcileListsTextIDs(t *testing.T) {
	t.Parallel()
	s := newService(t, 3)
	s.start()
	s.like("ann", "hello")
	s.run("export") // waits for the log
	s.stop(os.Interrupt)
	s.eachDatabase("rw", func(db *sql.DB) {
		_, err := db.Exec("DELETE FROM edges")
		require.NoError(t, err)
	})
	require.Regexp(t, `post:hello +ann `, s.fails(4, "reconcile", "--dry-run", "--since", "1h"))
	require.Contains(t, s.fails(4, "reconcile", "--dry-run"), "post:hello ")
	s.start()
	require.Contains(t, s.run("reconcile", "--all"), "post:hello ")
}
