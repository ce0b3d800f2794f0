package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/longtest"
)

func TestALostWALIsRefusedUntilTheLossIsAccepted(t *testing.T) {
	t.Parallel()
	longtest.Program(t, "sqlite3")
	const refusal = "likes.db-wal was lost"
	s := newService(t, 1)
	s.start()
	s.like("ann", "a")
	s.stop(os.Interrupt)
	good := s.oldBackup(20)
	s.shell("cp data/likes.db before.db") // a checkpoint may precede the kill
	s.killAfterLikes("fan")
	require.NotContains(t, s.doctor(), "FAIL")

	// sqlite3 deletes the WAL too, but loses nothing.
	merged := s.copied(t)
	merged.shell("sqlite3 data/likes.db 'select count(*) from edges'; test ! -e data/likes.db-wal")
	require.Contains(t, merged.run("backup", "file"), "likes 21,")

	s.shell("rm data/likes.db-*; cp before.db data/likes.db")
	require.Contains(t, s.refusesToServe(), refusal)
	s.shell("sqlite3 -readonly data/likes.db 'select count(*) from edges'")
	require.Contains(t, s.refusesToServe(), refusal)
	require.Contains(t, s.fails(2, "schema", "up"), refusal)
	require.Contains(t, s.fails(2, "backup", "--dir", "backups", "--keep", "14d"), refusal)
	require.FileExists(t, good)
	require.Regexp(t, "FAIL [^>]*"+refusal, s.doctor())

	s.shell("rm data/likes.db.open")
	s.start()
	s.awaitLikes("a", 1)
}

func TestFilesFromDifferentTimesAreRefused(t *testing.T) {
	t.Parallel()
	s := newService(t, 1)
	s.killAfterLikes("first")
	s.shell("cp -a data early")
	for _, prefix := range []string{"second", "third"} {
		s.start()
		s.stop(os.Interrupt) // the next WAL begins anew
		s.killAfterLikes(prefix)
	}

	for _, file := range []string{"likes.db", "likes.db-wal"} {
		mixed := s.copied(t)
		mixed.shell("cp early/" + file + " early/likes.db.open data/")
		require.Contains(t, mixed.refusesToServe(), "are from different times", file)
	}
}
