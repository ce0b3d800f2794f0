package sqlite_test

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/binary"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlite"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/childtest"
)

// childTrickle prints its process id, and then commits batches too slowly to fill the WAL soon.
func childTrickle(args []string) error {
	s, err := sqlite.Open(context.Background(), args[0])
	if err != nil {
		return err
	}
	fmt.Println(os.Getpid())

	pace := time.NewTicker(20 * time.Millisecond)
	return childtest.Steps([]string{"0"}, func(n int) error {
		<-pace.C
		ws := nthBatch(n)
		return s.Commit(context.Background(), store.Commit{Writes: ws}, make([]store.Written, len(ws)))
	})
}

// trickle is a running childTrickle, whose system calls on the database file are tampered with.
type trickle struct {
	path, trace  string
	out          *bufio.Scanner
	stderr       strings.Builder
	wait         func() error
	kill         func()
	acknowledged state
	next         int
}

// startTrickle takes a system call and what strace injects into it.
func startTrickle(t *testing.T, call, injection string) *trickle {
	t.Helper()
	dir := t.TempDir()
	c := &trickle{path: dir + "/likes.db", trace: dir + "/trace", acknowledged: make(state)}
	require.NoError(t, open(t, c.path).Close())

	options := []string{"-e", "trace=" + call, "-e", "inject=" + call + ":" + injection, "-P", c.path}
	cmd := childtest.Traced(t, c.trace, options, "trickle", c.path)
	cmd.Stderr = &c.stderr
	pipe, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	c.out, c.wait = bufio.NewScanner(pipe), cmd.Wait

	require.True(t, c.out.Scan())
	pid, err := strconv.Atoi(c.out.Text())
	require.NoError(t, err)
	child, err := os.FindProcess(pid)
	require.NoError(t, err)
	c.kill = func() { // either may have ended
		_ = child.Kill()
		_ = cmd.Process.Kill()
	}
	hang := time.AfterFunc(time.Minute, c.kill)
	t.Cleanup(func() {
		hang.Stop()
		c.kill()
	})
	return c
}

// step waits for the next acknowledged batch, and reports whether there is one.
func (c *trickle) step() bool {
	if !c.out.Scan() {
		return false
	}
	c.acknowledged = c.acknowledged.after(c.next)
	c.next++
	return true
}

// requireNothingLost waits until the child has ended, and opens its file.
func (c *trickle) requireNothingLost(t *testing.T) {
	t.Helper()
	for c.step() {
	}
	require.Error(t, c.wait())
	requireState(t, c.path, c.acknowledged, c.acknowledged.after(c.next))
}

func TestLikesCommitDuringACheckpointAndSurviveAKillInIt(t *testing.T) {
	t.Parallel()
	c := startTrickle(t, "pwrite64", "delay_enter=600s:when=2+")
	halfDone := func() bool {
		trace, err := os.ReadFile(c.trace)
		require.NoError(t, err)
		return strings.Count(string(trace), "pwrite64(") >= 2
	}
	for !halfDone() {
		require.True(t, c.step(), "no checkpoint has begun")
	}

	// At most a few batches were in the pipe when the checkpoint began.
	for range 20 {
		require.True(t, c.step(), "a commit waits for the checkpoint")
	}

	c.kill()
	c.requireNothingLost(t)
}

// isCheckpointed reports whether a checkpoint has finished since the WAL was begun. It reads the number of copied frames
// from the WAL's index: https://sqlite.org/walformat.html.
func isCheckpointed(t *testing.T, path string) bool {
	t.Helper()
	index, err := os.ReadFile(path + "-shm")
	require.NoError(t, err)
	const copiedFrames = 96
	return binary.NativeEndian.Uint32(index[copiedFrames:]) > 0
}

// An application's open query makes every checkpoint partial, as steady commits do. SQLite does not flush such a checkpoint.
func TestAFailedFlushOfACheckpointStopsCommits(t *testing.T) {
	t.Parallel()
	c := startTrickle(t, "fsync", "error=EIO")
	require.True(t, c.step())
	reader, err := openSQL(t, c.path).BeginTx(t.Context(), &sql.TxOptions{ReadOnly: true})
	require.NoError(t, err)
	require.NoError(t, reader.QueryRow("select count(*) from edges").Scan(new(int)))

	for c.step() {
	}
	require.NoError(t, reader.Rollback())
	c.requireNothingLost(t)
	require.Contains(t, c.stderr.String(), "has failed a flush")
}

func TestACheckpointFollowsACommit(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		path := t.TempDir() + "/likes.db"
		s := open(t, path)
		commit(t, s, like(1, 1))
		require.False(t, isCheckpointed(t, path))
		version := s.DataVersion(t.Context())

		time.Sleep(2 * time.Second)
		require.True(t, isCheckpointed(t, path))
		require.Equal(t, version, s.DataVersion(t.Context()), "it would empty the memory, like another program's commit")
	})
}

func TestACheckpointLeavesAnEmptiedFileEmpty(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		path := t.TempDir() + "/likes.db"
		s := open(t, path)
		for n := range 100 { // SQLite itself refuses to extend the file by more than the WAL holds
			commit(t, s, nthBatch(n)...)
		}
		require.NoError(t, os.Truncate(path, 0))

		time.Sleep(2 * time.Second)
		require.ErrorContains(t, s.ProbeWrite(t.Context()), "emptied")
	})
}

func TestErasuresEndBesideCommitsAndCheckpoints(t *testing.T) {
	s := open(t, t.TempDir()+"/likes.db")
	busy, stop := context.WithCancel(t.Context())
	var background errgroup.Group
	defer func() {
		stop()
		require.NoError(t, background.Wait())
	}()
	background.Go(func() (err error) {
		for n := 0; busy.Err() == nil && err == nil; n++ {
			ws := nthBatch(n)
			err = s.Commit(t.Context(), store.Commit{Writes: ws}, make([]store.Written, len(ws)))
		}
		return err
	})
	background.Go(func() error {
		for busy.Err() == nil {
			s.Checkpoint(t.Context())
		}
		return nil
	})

	for user := likes.UserID(100); user < 140; user++ {
		commit(t, s, like(user, 1))
		require.NoError(t, s.BeginErase(t.Context(), []likes.UserID{user}, 0))
		_, err := s.StepErase(t.Context(), user, 10)
		require.NoError(t, err)
		require.NoError(t, s.EraseInJournal(t.Context(), user))
	}
}
