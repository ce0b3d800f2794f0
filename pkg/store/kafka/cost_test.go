package kafka_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
)

// counted returns a log of 64 partitions on three brokers, which count requests of a kind.
func counted(t *testing.T, kind kmsg.Key) (*kafka.Log, *atomic.Int64) {
	t.Helper()
	brokers := inProcess(t, 3)
	c := config(t, brokers.ListenAddrs()[0])
	c.Partitions = 64
	l, requests := open(t, c), new(atomic.Int64)
	brokers.ControlKey(kind.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		requests.Add(1)
		return nil, nil, false
	})
	return l, requests
}

func TestAPingIsARequestToEachBroker(t *testing.T) {
	t.Parallel()
	l, requests := counted(t, kmsg.ListOffsets)
	require.NoError(t, l.Ping(t.Context()))
	require.EqualValues(t, 3, requests.Load())
}

// readers returns a reader of each partition, from its beginning.
func readers(t *testing.T, l store.Log) []store.LogReader {
	t.Helper()
	all := make([]store.LogReader, l.Partitions())
	for p := range all {
		var err error
		all[p], err = l.Read(t.Context(), p, 0)
		require.NoError(t, err)
	}
	return all
}

func TestReadersAtTheEndShareFetches(t *testing.T) {
	t.Parallel()
	l, requests := counted(t, kmsg.Fetch)
	var all errgroup.Group
	for _, r := range readers(t, l) {
		all.Go(func() error {
			_, _, err := r.Next(t.Context())
			return err
		})
	}
	require.NoError(t, all.Wait())
	require.Less(t, requests.Load(), int64(16), "one to each broker, and some for readers that were late")
}

func TestReadersOfOnePartitionShareAFetchOnlyAtTheSameOffset(t *testing.T) {
	t.Parallel()
	const databases = 16
	l, requests := counted(t, kmsg.Fetch)
	var all []store.LogReader
	follow := func() {
		r, err := l.Read(t.Context(), 0, int64(len(all)/databases))
		require.NoError(t, err)
		all = append(all, r)
	}
	for range databases {
		follow()
	}
	require.NoError(t, oneByOne(t.Context(), l, 1))
	follow()
	require.NoError(t, oneByOne(t.Context(), l, 1))

	var reads errgroup.Group
	got := make([][]store.Record, len(all))
	for i, r := range all {
		reads.Go(func() (err error) {
			got[i], _, err = r.Next(t.Context())
			return err
		})
	}
	require.NoError(t, reads.Wait())
	for _, records := range got[:databases] {
		require.Len(t, records, 2)
	}
	require.Len(t, got[databases], 1)
	require.Less(t, requests.Load(), int64(databases/2), "one for each offset, and some for readers that were late")
}

// A caller would mistake an empty read before the partition's end for a gap.
func TestEveryReaderGetsItsRecordThoughOthersFillTheAnswer(t *testing.T) {
	t.Parallel()
	c := config(t, containers.SharedKafka(t).Addr())
	c.MaxFetch = 1024
	l := open(t, c)
	twice := append(readers(t, l), readers(t, l)...)
	parts := make([]store.Part, c.Partitions)
	for p := range parts {
		parts[p] = store.Part{Partition: p, Records: []store.Record{record(fmt.Sprint(p), strings.Repeat("x", 700))}}
	}
	l.Append(t.Context(), parts)
	var all errgroup.Group
	got := make([][]store.Record, len(twice))
	for i, r := range twice {
		all.Go(func() (err error) {
			got[i], _, err = r.Next(t.Context())
			return err
		})
	}
	require.NoError(t, all.Wait())
	for i, rs := range got {
		require.Equal(t, parts[i%c.Partitions].Records, rs, "reader %d", i)
	}
}

// oneByOne appends likes to partition 0, each as a batch of its own.
func oneByOne(ctx context.Context, l store.Log, n int) error {
	for range n {
		parts := []store.Part{{Records: []store.Record{record("1:1", string(event))}}}
		if l.Append(ctx, parts); parts[0].Err != nil {
			return parts[0].Err
		}
	}
	return nil
}

func TestABatchThatIsCutOffComesAgain(t *testing.T) {
	t.Parallel()
	c := config(t, containers.SharedKafka(t).Addr())
	c.MaxFetch = 1200 // three and a half
	l := open(t, c)
	require.NoError(t, oneByOne(t.Context(), l, 20))
	require.Len(t, readAll(t, l, 0, 0), 20)
}

// Not parallel: it counts what the whole process allocates.
func TestABacklogOfSmallBatchesTakesLittleMemory(t *testing.T) {
	l := open(t, config(t, containers.SharedKafka(t).Addr()))
	const n = 1000
	require.NoError(t, oneByOne(t.Context(), l, n))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	require.Len(t, readAll(t, l, 0, 0), n)
	runtime.ReadMemStats(&after)
	each := (after.TotalAlloc - before.TotalAlloc) / n
	t.Logf("%d bytes a record", each)
	// Under the race detector pools drop a quarter of what they are given.
	require.Less(t, each, uint64(32<<10), "the driver's page of 64 KiB is used again")
}
