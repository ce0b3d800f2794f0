package kafka_test

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/configtest"
)

// event is as large as those of the service.
var event = []byte(`{"v":1,"event_id":"01a22f96-e9af-7311-be9f-1ae09935197f","user_id":"9007199254740993","item_id":"9007199254740993","item_type":"post","type":1,"action":"like","counter":"likes","timestamp":"2026-12-01T03:21:42.123456Z","clock":"891234567890123456","region":0}`)

func openBench(b *testing.B, packed kafka.Compression) *kafka.Log {
	b.Helper()
	c := configtest.Kafka("b-"+likes.NewEventID(time.Now()).String(), containers.SharedKafka(b).Addr())
	c.Replication, c.MinISR, c.Compression = 1, 1, packed
	l, err := kafka.Open(b.Context(), c)
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, l.Close()) })
	return l
}

// processor returns this process's CPU time.
func processor() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkAppend appends to all 64 partitions: in one call, which is a request to
// each broker, or in a call for each partition.
func BenchmarkAppend(b *testing.B) {
	for _, together := range []bool{true, false} {
		for _, n := range []int{1, 8, 64} {
			b.Run(fmt.Sprintf("together=%v/records=%d", together, n), func(b *testing.B) { benchAppend(b, openBench(b, kafka.None), together, n) })
		}
	}
	for _, n := range []int{1, 64} {
		b.Run(fmt.Sprintf("lz4/records=%d", n), func(b *testing.B) { benchAppend(b, openBench(b, kafka.LZ4), true, n) })
	}
}

func benchAppend(b *testing.B, l *kafka.Log, together bool, n int) {
	b.Helper()
	parts := make([]store.Part, l.Partitions())
	for p := range parts {
		parts[p].Partition, parts[p].Records = p, make([]store.Record, n)
		for i := range parts[p].Records {
			parts[p].Records[i] = store.Record{Time: time.Now(), Key: []byte("1:9007199254740993"), Value: event}
		}
	}
	b.ReportAllocs()
	used, appended := processor(), 0
	for b.Loop() {
		if together {
			l.Append(b.Context(), parts)
		} else {
			var all sync.WaitGroup
			for p := range parts {
				all.Go(func() { l.Append(b.Context(), parts[p:p+1]) })
			}
			all.Wait()
		}
		for p := range parts {
			require.NoError(b, parts[p].Err)
		}
		appended += n * len(parts)
	}
	b.ReportMetric(float64(appended)/b.Elapsed().Seconds(), "records/s")
	b.ReportMetric(float64((processor()-used).Nanoseconds())/1e3/float64(appended), "cpu-µs/record")
}

// BenchmarkIdle measures 64 idle readers. One operation is one second.
func BenchmarkIdle(b *testing.B) {
	l := openBench(b, kafka.None)
	ctx, stop := context.WithCancel(b.Context())
	var all sync.WaitGroup
	for p := range l.Partitions() {
		r, err := l.Read(b.Context(), p, 0)
		require.NoError(b, err)
		all.Go(func() {
			for ctx.Err() == nil {
				_, _, _ = r.Next(ctx)
			}
		})
	}
	used := processor()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for b.Loop() {
		<-ticker.C
	}
	b.ReportMetric(float64((processor()-used).Microseconds())/1e3/b.Elapsed().Seconds(), "cpu-ms/s")
	stop()
	all.Wait()
}

// BenchmarkRead reads a full partition.
func BenchmarkRead(b *testing.B) {
	l := openBench(b, kafka.None)
	const n = 100_000
	for from := 0; from < n; from += 1000 {
		parts := []store.Part{{Partition: 0, Records: make([]store.Record, 1000)}}
		for i := range parts[0].Records {
			parts[0].Records[i] = store.Record{Time: time.Now(), Key: []byte("1:9007199254740993"), Value: event}
		}
		l.Append(b.Context(), parts)
		require.NoError(b, parts[0].Err)
	}
	b.ReportAllocs()
	used, read := processor(), 0
	for b.Loop() {
		r, err := l.Read(b.Context(), 0, 0)
		require.NoError(b, err)
		for got := 0; got < n; {
			rs, _, err := r.Next(b.Context())
			require.NoError(b, err)
			got += len(rs)
		}
		read += n
		require.NoError(b, r.Close())
	}
	b.ReportMetric(float64(read)/b.Elapsed().Seconds(), "records/s")
	b.ReportMetric(float64((processor()-used).Nanoseconds())/1e3/float64(read), "cpu-µs/record")
}
