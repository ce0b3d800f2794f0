//go:build cgo && linux

package likesqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	_ "github.com/mattn/go-sqlite3"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/likesqlite"
	"likectl/pkg/store/datadir"
	"likectl/testcontainers/support/childtest"
)

func TestMain(m *testing.M) {
	childtest.Main(map[string]func([]string) error{
		"program": program,
		"shell":   func(args []string) error { _, err := queryOnce("sqlite3", datadir.DatabaseIn(args[0])); return err },
	})
	os.Exit(m.Run())
}

const countLikes = "select count(*) from likectl_likes"

func readOnly(dir string) string { return "file:" + datadir.DatabaseIn(dir) + "?mode=ro" }

func queryOnce(driver, dsn string) (n int, err error) {
	db, err := sql.Open(driver, dsn)
	if err != nil {
		return 0, err
	}
	err = db.QueryRow(countLikes).Scan(&n)
	return n, errors.Join(err, db.Close())
}

// program makes 60 likes and kills itself. Meanwhile it queries the views with a second copy of SQLite, and so does
// another process.
func program(args []string) error {
	ctx, dir := context.Background(), args[0]
	s, err := inprocess.Open(ctx, likesqlite.Folder(dir), inprocess.Options{})
	if err != nil {
		return err
	}
	for n := 1; n <= 60; n++ {
		if _, err := s.Like(ctx, strconv.Itoa(n), post); err != nil {
			return err
		}
		if n%20 != 10 {
			continue
		}
		if seen, err := queryOnce("sqlite3", readOnly(dir)); err != nil || seen != n {
			return errors.Join(err, fmt.Errorf("the view has %d of %d likes", seen, n))
		}
		shell := exec.Command(os.Args[0], dir)
		shell.Env = append(os.Environ(), "LIKECTL_TEST_CHILD=shell")
		if out, err := shell.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	return syscall.Kill(os.Getpid(), syscall.SIGKILL)
}

func open(t *testing.T, dir string) *inprocess.Service {
	t.Helper()
	s, err := inprocess.Open(t.Context(), likesqlite.Folder(dir), inprocess.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close(context.Background())) })
	return s
}

func TestASecondDriverLosesNoLike(t *testing.T) {
	dir := t.TempDir()
	require.EqualError(t, childtest.Command(t, "program", dir).Run(), "signal: killed")
	page, err := open(t, dir).Reactions(t.Context(), "", []likectl.Item{post})
	require.NoError(t, err)
	require.EqualValues(t, 60, page[0].Counts["likes"])
}

// The driver "sqlite" is likectl's own copy of SQLite, and "sqlite3" is a second one.
func TestAnOpenReaderHoldsUpOnlyTheReceipt(t *testing.T) {
	for _, driver := range []string{"sqlite", "sqlite3"} {
		t.Run(driver, func(t *testing.T) {
			const name = "a-name-to-forget"
			r, ctx, dir := require.New(t), t.Context(), t.TempDir()
			s := open(t, dir)
			_, err := s.Like(ctx, name, post)
			r.NoError(err)
			db, err := sql.Open(driver, readOnly(dir))
			r.NoError(err)
			defer func() { r.NoError(db.Close()) }()
			reader, err := db.Begin()
			r.NoError(err)
			var seen int
			r.NoError(reader.QueryRow(countLikes).Scan(&seen))

			erased := make(chan error, 1)
			go func() { _, err := s.Erase(ctx, name); erased <- err }()
			r.Eventually(func() bool {
				return db.QueryRow("select 1 from erasures where finished_at is not null").Scan(new(int)) == nil
			}, time.Minute, 10*time.Millisecond)
			const likes = 20
			for n := range likes {
				_, err = s.Like(ctx, strconv.Itoa(n), post)
				r.NoError(err)
			}
			brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
			defer cancel()
			_, err = s.Erase(brief, name)
			r.Error(err, "a receipt, while the reader still sees the user")
			r.NoError(reader.QueryRow(countLikes).Scan(&seen))
			r.Equal(1, seen, "the reader keeps its snapshot")
			r.NoError(reader.Rollback())

			r.NoError(<-erased)
			wal, err := os.ReadFile(datadir.DatabaseIn(dir) + "-wal")
			r.NoError(err)
			r.NotContains(string(wal), name)
			r.NoError(db.QueryRow("select count from likectl_counts where count >= ?", "2").Scan(&seen), "some drivers bind numbers as text")
			r.Equal(likes, seen)
		})
	}
}
