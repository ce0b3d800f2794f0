package substitute_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/base/clock"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/kafka/substitute"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/configtest"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv("STANDIN_DIR"); dir != "" {
		child(dir)
		return
	}
	goleak.VerifyTestMain(m)
}

func start(tb testing.TB, dir string) *substitute.Broker {
	tb.Helper()
	b, err := substitute.Start(tb.Context(), dir)
	require.NoError(tb, err)
	return b
}

func config(addr string) kafka.Config {
	c := configtest.Kafka("likes", addr)
	c.Partitions, c.Replication, c.MinISR = 4, 1, 1
	c.Timeout = 30 * time.Second // the machine may be busy
	return c
}

func open(tb testing.TB, addr string) *kafka.Log {
	tb.Helper()
	l, err := kafka.Open(tb.Context(), config(addr))
	require.NoError(tb, err)
	return l
}

func values(t *testing.T, l store.Log, partition int) (all []string) {
	t.Helper()
	bounds, err := l.Bounds(t.Context())
	require.NoError(t, err)
	r, err := l.Read(t.Context(), partition, bounds[partition].First)
	require.NoError(t, err)
	for int64(len(all)) < bounds[partition].End-bounds[partition].First {
		rs, _, err := r.Next(t.Context())
		require.NoError(t, err)
		for _, rec := range rs {
			all = append(all, string(rec.Value))
		}
	}
	require.NoError(t, r.Close())
	return all
}

// TestLog runs the same suite as for a real Kafka.
func TestLog(t *testing.T) {
	b := start(t, "")
	t.Cleanup(b.Close)
	var n atomic.Int64
	storetest.Log(t, func(tb testing.TB, partitions int) store.Log {
		c := config(b.Addr())
		c.Topic, c.Partitions = fmt.Sprintf("t%d", n.Add(1)), partitions
		l, err := kafka.Open(tb.Context(), c)
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, l.Close()) })
		return l
	})
}

func TestItGoesOnWhereItWasClosed(t *testing.T) {
	dir := t.TempDir()
	for round := range int64(3) {
		b := start(t, dir)
		l := open(t, b.Addr())
		bounds, err := l.Bounds(t.Context())
		require.NoError(t, err)
		require.Equal(t, store.LogBounds{End: round}, bounds[2])
		parts := []store.Part{{Partition: 2, Records: []store.Record{{Time: time.Now(), Key: []byte("k"), Value: fmt.Append(nil, round)}}}}
		l.Append(t.Context(), parts)
		require.NoError(t, parts[0].Err)
		require.Equal(t, round, parts[0].First)
		require.Equal(t, []string{"0", "1", "2"}[:round+1], values(t, l, 2))
		require.NoError(t, l.Close())
		b.Close()
	}
}

// TestWhatIsKeptIsBounded checks that only the newest records are kept, on disk too.
func TestWhatIsKeptIsBounded(t *testing.T) {
	dir := t.TempDir()
	b := start(t, dir)
	defer b.Close()
	l := open(t, b.Addr())
	defer func() { require.NoError(t, l.Close()) }()
	const size, n = 900 << 10, 2 * substitute.KeepBytes / (900 << 10)
	for range n {
		parts := []store.Part{{Partition: 0, Records: []store.Record{{Time: time.Now(), Key: []byte("k"), Value: make([]byte, size)}}}}
		l.Append(t.Context(), parts)
		require.NoError(t, parts[0].Err)
	}
	b.Sweep()
	bounds, err := l.Bounds(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, n, bounds[0].End)
	require.InDelta(t, substitute.KeepBytes, size*(bounds[0].End-bounds[0].First), 2*size)
	var disk int64
	require.NoError(t, filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			disk += info.Size()
		}
		return err
	}))
	require.Less(t, disk, int64(substitute.KeepBytes+2*substitute.SegmentBytes))
}

// TestAKilledProcessLosesNothingThatItAcknowledged: another process appends, says what was
// acknowledged, and is killed while it goes on.
func TestAKilledProcessLosesNothingThatItAcknowledged(t *testing.T) {
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), os.Args[0]) //nolint:gosec // this test
	cmd.Env = append(os.Environ(), "STANDIN_DIR="+dir)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	var said strings.Builder
	for buf := make([]byte, 4096); strings.Count(said.String(), "\n") < 300; {
		n, err := out.Read(buf)
		require.NoError(t, err, said.String())
		said.Write(buf[:n])
	}
	require.NoError(t, cmd.Process.Kill())
	require.Error(t, cmd.Wait())
	acked := strings.Count(said.String(), "\n")

	b := start(t, dir)
	defer b.Close()
	l := open(t, b.Addr())
	defer func() { require.NoError(t, l.Close()) }()
	got := values(t, l, 1)
	require.GreaterOrEqual(t, len(got), acked)
	for i, v := range got {
		require.Equal(t, fmt.Sprint(i), v)
	}
}

// child appends for ever to a substitute of its own.
func child(dir string) {
	die := func(err error) {
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	ctx := context.Background()
	b, err := substitute.Start(ctx, dir)
	die(err)
	l, err := kafka.Open(ctx, config(b.Addr()))
	die(err)
	for n := 0; ; n++ {
		parts := []store.Part{{Partition: 1, Records: []store.Record{{Time: time.Now(), Key: []byte("k"), Value: fmt.Append(nil, n)}}}}
		l.Append(ctx, parts)
		die(parts[0].Err)
		fmt.Println(n)
	}
}

func appendAged(t *testing.T, l store.Log, partition int, age time.Duration, size int) int64 {
	t.Helper()
	value := make([]byte, size)
	_, _ = rand.Read(value)
	parts := []store.Part{{Partition: partition, Records: []store.Record{{Time: time.Now().Add(-age), Key: []byte("k"), Value: value}}}}
	l.Append(t.Context(), parts)
	require.NoError(t, parts[0].Err)
	return parts[0].First
}

const year = 365 * 24 * time.Hour

func TestAnExpiredPartitionKeepsItsOffset(t *testing.T) {
	dir := t.TempDir()
	for round := range int64(4) {
		start(t, dir).Close()
		b := start(t, dir)
		l := open(t, b.Addr())
		require.Equal(t, round, appendAged(t, l, 1, year, 1))
		require.Len(t, values(t, l, 1), 1)
		b.Sweep()
		require.Empty(t, values(t, l, 1))
		if round%2 == 1 { // go on with the files that a kill would leave
			killed := t.TempDir()
			require.NoError(t, os.CopyFS(killed, os.DirFS(dir)))
			dir = killed
		}
		require.NoError(t, l.Close())
		b.Close()
	}
}

func TestAJumpOfTheClockExpiresNothing(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "clock"), fmt.Appendf(nil, `{"last":%d}`, time.Now().Add(-year).Unix()), 0o600))
	b := start(t, dir)
	defer b.Close()
	l := open(t, b.Addr())
	defer func() { require.NoError(t, l.Close()) }()
	appendAged(t, l, 1, year, 1)
	b.Sweep()
	require.Len(t, values(t, l, 1), 1)
}

func TestALogThatRunsOnceAWeekExpiresItsRecords(t *testing.T) {
	const week = 7 * 24 * time.Hour
	dir := t.TempDir()
	var earlier clock.Steady
	for weeks := 3; weeks > 0; weeks-- {
		_, err := earlier.At(t.Context(), substitute.NoteFile(filepath.Join(dir, "clock")), "the log", time.Now().Add(-week*time.Duration(weeks)))
		require.NoError(t, err)
	}

	b := start(t, dir)
	defer b.Close()
	l := open(t, b.Addr())
	defer func() { require.NoError(t, l.Close()) }()
	appendAged(t, l, 1, 2*week, 1)
	b.Sweep()
	require.Empty(t, values(t, l, 1))
}

func TestAFullResponseFailsNoReader(t *testing.T) {
	b := start(t, "")
	defer b.Close()
	c := config(b.Addr())
	c.MaxFetch = 64 << 10
	l, err := kafka.Open(t.Context(), c)
	require.NoError(t, err)
	defer func() { require.NoError(t, l.Close()) }()
	var readers []store.LogReader
	for partition := range c.Partitions {
		r, err := l.Read(t.Context(), partition, 0)
		require.NoError(t, err)
		readers = append(readers, r)
		appendAged(t, l, partition, 0, c.MaxFetch)
	}
	results := make(chan string)
	for _, r := range readers {
		go func() {
			records, _, err := r.Next(t.Context())
			results <- fmt.Sprint(len(records), err, r.Close())
		}()
	}
	require.Equal(t, slices.Repeat([]string{"1 <nil> <nil>"}, 4), []string{<-results, <-results, <-results, <-results})
}
