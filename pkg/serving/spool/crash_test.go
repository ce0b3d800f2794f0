package spool_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/testcontainers/support/childtest"
	"likectl/testcontainers/support/memory"
)

var roles = map[string]func(args []string) error{
	"append": childAppend, "many": childMany, "drain": childDrain, "read": childRead, "rlimit": childLimit, "tmpfs": childTmpfs,
}

func readElsewhere(t *testing.T, path string) ([]byte, error) {
	t.Helper()
	return childtest.Command(t, "read", path).Output()
}

func childRead(args []string) error {
	f, err := os.Open(args[0])
	if err != nil {
		return err
	}
	_, err = io.Copy(os.Stdout, f)
	return errors.Join(err, f.Close())
}

// nth is the call that every process makes of a number.
func nth(n int) []likes.Mutation {
	r := rand.New(rand.NewPCG(uint64(n), 11))
	ms := []likes.Mutation{view(n)}
	for i := range r.IntN(5) {
		ms = append(ms, op(likes.Set+likes.Op(r.IntN(2)), 1+likes.UserID(r.IntN(9)), 1+likes.ItemID(r.IntN(3)), n*5+i))
	}
	return ms
}

// childAppend appends the calls from a number on and prints each one that was acknowledged; a third argument limits
// their number.
func childAppend(args []string) error {
	s, err := spool.Open(context.Background(), args[0], roomy)
	if err != nil {
		return err
	}
	if err := childtest.Steps(args[1:], func(n int) error { return s.Append(context.Background(), nth(n)) }); err != nil {
		return err
	}
	return s.Close(context.Background())
}

// childMany makes its calls at once.
func childMany(args []string) error {
	calls, err := strconv.Atoi(args[1])
	if err != nil {
		return err
	}
	s, err := spool.Open(context.Background(), args[0], roomy)
	if err != nil {
		return err
	}
	var all sync.WaitGroup
	errs := make([]error, calls)
	for n := range calls {
		all.Go(func() { errs[n] = s.Append(context.Background(), nth(n)) })
	}
	all.Wait()
	return errors.Join(errors.Join(errs...), s.Close(context.Background()))
}

// childDrain prints the entries to apply, and is killed before it acknowledges them.
func childDrain(args []string) error {
	s, err := spool.Open(context.Background(), args[0], roomy)
	if err != nil {
		return err
	}
	_, err = s.Drain(context.Background(), 100, func(_ context.Context, ms []likes.Mutation) []likes.Result {
		fmt.Println("applied", len(ms))
		if err := syscall.Kill(os.Getpid(), syscall.SIGKILL); err != nil {
			panic(err)
		}
		select {}
	})
	return err
}

// held returns all entries of a spool, which nobody has open.
func held(t *testing.T, path string) []likes.Mutation {
	t.Helper()
	s := open(t, path, roomy)
	require.Zero(t, s.Aside())
	v, err := spool.OpenView(t.Context(), path)
	require.NoError(t, err)
	all, err := v.Entries(t.Context(), 0, s.Len()+1)
	require.NoError(t, err)
	require.Len(t, all, s.Len())
	require.NoError(t, v.Close())
	require.NoError(t, s.Close(t.Context()))
	ms := make([]likes.Mutation, len(all))
	for i, e := range all {
		require.NoError(t, e.Err)
		ms[i] = e.Mutation
	}
	return ms
}

// TestKilledProcessLosesNothing kills an appending process at random moments.
// What it acknowledged is there in order; the call in flight whole or not at all.
func TestKilledProcessLosesNothing(t *testing.T) {
	const kills = 25
	path := spool.PathIn(t.TempDir())
	var want []likes.Mutation
	next, landed := 0, 0
	for range kills {
		cmd := childtest.Command(t, "append", path, strconv.Itoa(next))
		childtest.Kill(t, cmd, next, func(n int) {
			want = append(want, nth(n)...)
			next = n + 1
		})

		got := held(t, path)
		if len(got) > len(want) {
			want = append(want, nth(next)...)
			next, landed = next+1, landed+1
		}
		require.Equal(t, want, got)
	}
	t.Logf("%d kills in %d calls; %d times the call in flight had landed", kills, next, landed)
}

// TestKilledBetweenApplyAndRemovalAppliesAgain: nothing is removed, and applying
// it again changes nothing.
func TestKilledBetweenApplyAndRemovalAppliesAgain(t *testing.T) {
	path := spool.PathIn(t.TempDir())
	s := open(t, path, roomy)
	want := memory.New()
	var all []likes.Mutation
	for n := range 50 {
		require.NoError(t, s.Append(t.Context(), nth(n)))
		all = append(all, nth(n)...)
		want.Apply(t.Context(), nth(n))
	}
	require.NoError(t, s.Close(t.Context()))

	cmd := childtest.Command(t, "drain", path)
	out, err := cmd.Output()
	require.Error(t, err)
	require.Equal(t, "applied 100\n", string(out))
	got := memory.New()
	got.Apply(t.Context(), all[:100]) // what the killed process had applied
	require.Equal(t, all, held(t, path))
	drain(t, open(t, path, roomy), got.Apply)
	requireEqual(t, want, got)
}

// synced reports whether a trace line shows a successful flush of a file. If strace split the call over two lines, the
// file is unknown.
func synced(line, file string) bool {
	return strings.Contains(line, "= 0") &&
		(strings.Contains(line, "sync resumed>") || strings.Contains(line, "sync(") && strings.Contains(line, file+">)"))
}

// TestEveryAppendIsSynced watches the system calls: before the first acknowledged
// call both folders were flushed, and between any two the WAL.
func TestEveryAppendIsSynced(t *testing.T) {
	const calls = 30
	dir := t.TempDir()
	data := dir + "/made/data"
	cmd := childtest.Traced(t, dir+"/trace", []string{"-e", "trace=fsync,fdatasync,write"}, "append", spool.PathIn(data), "0", strconv.Itoa(calls))
	require.NoError(t, cmd.Run())
	trace, err := os.ReadFile(dir + "/trace")
	require.NoError(t, err)
	flushes, acks := 0, 0
	folders := map[string]bool{data + "/spool": false, data: false, dir + "/made": false, dir: false}
	for line := range strings.Lines(string(trace)) {
		for f := range folders {
			folders[f] = folders[f] || strings.Contains(line, "sync(") && strings.Contains(line, "<"+f+">")
		}
		switch {
		case synced(line, "spool.db-wal"):
			flushes++
		case strings.Contains(line, `"ack `):
			require.Positive(t, flushes, "acknowledged without a flush: %s", line)
			for f, done := range folders {
				require.True(t, done, "acknowledged before a flush of %s", f)
			}
			acks++
			flushes = 0
		}
	}
	require.Equal(t, calls, acks)
}

// TestConcurrentAppendsShareFlushes counts flushes of calls made at once.
func TestConcurrentAppendsShareFlushes(t *testing.T) {
	const calls = 300
	dir := t.TempDir()
	path := spool.PathIn(dir)
	cmd := childtest.Traced(t, dir+"/trace", []string{"-e", "trace=fsync,fdatasync"}, "many", path, strconv.Itoa(calls))
	require.NoError(t, cmd.Run())
	trace, err := os.ReadFile(dir + "/trace")
	require.NoError(t, err)
	flushes := 0
	for line := range strings.Lines(string(trace)) {
		if synced(line, "") || synced(line, "spool.db-wal") {
			flushes++
		}
	}
	t.Logf("%d flushes for %d calls", flushes, calls)
	require.Less(t, flushes, calls/4)
	want := 0
	for n := range calls {
		want += len(nth(n))
	}
	require.Len(t, held(t, path), want)
}

// TestFailedFlushIsUncertain makes a flush of the WAL fail. The frames are in the file then, so the outcome must be
// reported as uncertain.
func TestFailedFlushIsUncertain(t *testing.T) {
	dir := t.TempDir()
	path := spool.PathIn(dir)
	require.NoError(t, open(t, path, roomy).Close(t.Context()))
	inject := []string{"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:error=EIO:when=8+", "-P", path + "-wal"}
	cmd := childtest.Traced(t, dir+"/trace", inject, "append", path, "0", "1000")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.Error(t, err)
	require.Contains(t, stderr.String(), "it may have been kept, retrying is safe")
	acks := strings.Count(string(out), "ack ")
	require.Positive(t, acks)
	var want []likes.Mutation
	for n := range acks {
		want = append(want, nth(n)...)
	}
	got := held(t, path)
	if len(got) > len(want) {
		want = append(want, nth(acks)...)
	}
	require.Equal(t, want, got)
}

// childLimit fills a "disk" whose files may not grow.
func childLimit(args []string) error {
	limit, lift := childtest.SmallFiles()
	return fill(args[0], limit, lift)
}

// childTmpfs fills a real file system.
func childTmpfs(args []string) error {
	lift, err := childtest.SmallDisk(args[0])
	if err != nil {
		return err
	}
	return fill(spool.PathIn(args[0]), func() error { return nil }, lift)
}

// fill appends until the disk is full, then checks that the failed call left
// nothing behind, and that the spool works again once there is room.
func fill(path string, limit, lift func() error) error {
	ctx := context.Background()
	s, err := spool.Open(ctx, path, roomy)
	if err != nil {
		return err
	}
	if err := limit(); err != nil {
		return err
	}
	acknowledged := 0
	var full error
	var failed []likes.Mutation
	for full == nil {
		failed = failed[:0]
		for i := range 100 {
			failed = append(failed, op(likes.Set, likes.UserID(acknowledged*100+i+1), 1, i))
		}
		if full = s.Append(ctx, failed); full == nil {
			acknowledged++
		}
	}
	fmt.Println(full)
	if !errors.Is(full, likes.ErrUnavailable) {
		return fmt.Errorf("after %d calls: want ErrUnavailable, got %w", acknowledged, full)
	}
	if n := s.Len(); n != acknowledged*100 || n == 0 {
		return fmt.Errorf("while full it has %d entries after %d calls", n, acknowledged)
	}
	if _, ok := s.Latest(failed[0].Edge); ok {
		return errors.New("an operation that was refused is shown")
	}
	if err := lift(); err != nil {
		return err
	}
	if err := s.Append(ctx, failed); err != nil {
		return fmt.Errorf("with room again: %w", err)
	}
	if err := s.Close(ctx); err != nil {
		return err
	}
	if s, err = spool.Open(ctx, path, roomy); err != nil {
		return err
	}
	if n := s.Len(); n != (acknowledged+1)*100 {
		return fmt.Errorf("opened again it has %d entries after %d calls", n, acknowledged+1)
	}
	return s.Close(ctx)
}

func TestFilesThatMayNotGrow(t *testing.T) {
	out, err := childtest.Command(t, "rlimit", spool.PathIn(t.TempDir())).Output()
	require.NoError(t, err)
	require.Contains(t, string(out), "nothing was kept")
}

func TestFullDisk(t *testing.T) {
	require.Contains(t, childtest.FullDisk(t, childtest.Command(t, "tmpfs", t.TempDir())), "is full: what was acknowledged is safe")
}
