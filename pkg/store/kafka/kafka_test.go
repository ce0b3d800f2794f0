package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/configtest"
)

func TestMain(m *testing.M) { containers.Main(m) }

func config(t *testing.T, addr string) kafka.Config {
	t.Helper()
	c := configtest.Kafka("t-"+likes.NewEventID(time.Now()).String(), addr)
	c.Partitions, c.Replication, c.MinISR = 8, 1, 1
	// Use long timeouts for a busy machine. Timeout tests set their own.
	c.Timeout = 30 * time.Second
	return c
}

func open(t *testing.T, c kafka.Config) *kafka.Log {
	t.Helper()
	l, err := kafka.Open(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return l
}

func record(key, value string) store.Record {
	return store.Record{Time: time.Now().UTC().Truncate(time.Millisecond), Key: []byte(key), Value: []byte(value)}
}

// readAll reads a partition from an offset up to its end.
func readAll(t *testing.T, l store.Log, partition int, from int64) (all []store.Record) {
	t.Helper()
	var r store.LogReader
	require.NoError(t, retry.Do(t.Context(), func() (err error) { // a broker that stood still is fenced for a moment
		r, err = l.Read(t.Context(), partition, from)
		return err
	}))
	defer func() { require.NoError(t, r.Close()) }()
	for next := from; ; {
		var rs []store.Record
		var end int64
		require.NoError(t, retry.Do(t.Context(), func() (err error) {
			rs, end, err = r.Next(t.Context())
			return err
		}))
		for _, rec := range rs {
			require.Equal(t, next, rec.Offset)
			next++
			rec.Key, rec.Value = append([]byte(nil), rec.Key...), append([]byte(nil), rec.Value...)
			all = append(all, rec)
		}
		if next >= end {
			return all
		}
	}
}

func TestWhatIsAppendedIsReadInOrder(t *testing.T) {
	t.Parallel()
	l := open(t, config(t, containers.SharedKafka(t).Addr()))
	want := make([][]store.Record, 8)
	for round := range 3 {
		var parts []store.Part
		for p := range 8 {
			part := store.Part{Partition: p}
			for i := range p {
				part.Records = append(part.Records, record(fmt.Sprint(p), fmt.Sprintf("%d.%d", round, i)))
			}
			if p == 7 {
				part.Records[0].Headers = map[string]string{"reason": "none"}
			}
			parts = append(parts, part)
		}
		l.Append(t.Context(), parts)
		for p, part := range parts {
			require.NoError(t, part.Err)
			if p > 0 {
				require.Equal(t, int64(len(want[p])), part.First)
			}
			for i, rec := range part.Records {
				rec.Offset = part.First + int64(i)
				want[p] = append(want[p], rec)
			}
		}
	}
	bounds, err := l.Bounds(t.Context())
	require.NoError(t, err)
	for p := range 8 {
		require.Equal(t, store.LogBounds{End: int64(3 * p)}, bounds[p])
		require.Equal(t, want[p], readAll(t, l, p, 0))
		if p > 1 {
			require.Equal(t, want[p][2:], readAll(t, l, p, 2), "from the middle of a batch")
		}
	}
	require.NoError(t, l.Ping(t.Context()))
}

func TestAnIdleReaderSaysSo(t *testing.T) {
	t.Parallel()
	l := open(t, config(t, containers.SharedKafka(t).Addr()))
	r, err := l.Read(t.Context(), 3, 0)
	require.NoError(t, err)
	rs, end, err := r.Next(t.Context())
	require.NoError(t, err)
	require.Empty(t, rs)
	require.Zero(t, end)
	got := make(chan error, 1)
	go func() {
		for {
			rs, _, err := r.Next(t.Context())
			if err != nil || len(rs) == 1 && string(rs[0].Value) == "x" {
				got <- err
				return
			}
		}
	}()
	parts := []store.Part{{Partition: 3, Records: []store.Record{record("k", "x")}}}
	l.Append(t.Context(), parts)
	require.NoError(t, parts[0].Err)
	require.NoError(t, <-got)
}

func TestConcurrentAppendsAreWholeAndApart(t *testing.T) {
	t.Parallel()
	l := open(t, config(t, containers.SharedKafka(t).Addr()))
	var all errgroup.Group
	for n := range 16 {
		all.Go(func() error {
			for i := range 20 {
				parts := []store.Part{{Partition: 1, Records: []store.Record{record(fmt.Sprint(n), fmt.Sprint(2*i)), record(fmt.Sprint(n), fmt.Sprint(2*i+1))}}}
				if l.Append(t.Context(), parts); parts[0].Err != nil {
					return parts[0].Err
				}
			}
			return nil
		})
	}
	require.NoError(t, all.Wait())
	next := map[string]int{}
	rs := readAll(t, l, 1, 0)
	require.Len(t, rs, 16*40)
	for i, rec := range rs {
		require.Equal(t, fmt.Sprint(next[string(rec.Key)]), string(rec.Value))
		next[string(rec.Key)]++
		if i%2 == 1 {
			require.Equal(t, rs[i-1].Key, rec.Key, "an append is whole")
		}
	}
}

func TestOffsetsTheLogDoesNotHave(t *testing.T) {
	t.Parallel()
	l := open(t, config(t, containers.SharedKafka(t).Addr()))
	parts := []store.Part{{Partition: 0, Records: []store.Record{record("k", "a"), record("k", "b")}}}
	l.Append(t.Context(), parts)
	require.NoError(t, parts[0].Err)
	_, err := l.Read(t.Context(), 0, 3)
	var out *store.OutOfLogError
	require.ErrorAs(t, err, &out)
	require.Equal(t, &store.OutOfLogError{Partition: 0, From: 3, LogBounds: store.LogBounds{End: 2}}, out)
	require.ErrorContains(t, err, "lost")
	r, err := l.Read(t.Context(), 0, 2)
	require.NoError(t, err, "the end is where the next one will be")
	require.NoError(t, r.Close())
	_, err = l.Read(t.Context(), 8, 0)
	require.ErrorIs(t, err, likes.ErrInvalid)
}

// TestSinceFindsTheFirstRecordOfATime, within a batch too; a partition without one is at its
// end.
func TestSinceFindsTheFirstRecordOfATime(t *testing.T) {
	t.Parallel()
	l := open(t, config(t, containers.SharedKafka(t).Addr()))
	began := time.Now().Add(-time.Hour)
	for hour := range 2 {
		parts := []store.Part{{Partition: 1}, {Partition: 2}}
		for i := range 3 {
			at := began.Add(time.Duration(hour)*30*time.Minute + time.Duration(i)*time.Minute)
			parts[0].Records = append(parts[0].Records, store.Record{Time: at, Key: []byte("k"), Value: []byte("v")})
		}
		if hour == 0 {
			parts[1].Records = parts[0].Records
		}
		l.Append(t.Context(), parts)
		for _, part := range parts {
			require.NoError(t, part.Err)
		}
	}
	for ago, want := range map[time.Duration][2]int64{0: {0, 0}, time.Minute: {1, 1}, 61 * time.Second: {2, 2}, 5 * time.Minute: {3, 3}, 2 * time.Hour: {6, 3}} {
		since, err := l.Since(t.Context(), began.Add(ago))
		require.NoError(t, err)
		require.Equal(t, []int64{0, want[0], want[1], 0, 0, 0, 0, 0}, since, ago)
	}
	for _, long := range []time.Time{{}, time.Unix(-5, 0)} { // earlier than any Kafka timestamp
		since, err := l.Since(t.Context(), long)
		require.NoError(t, err)
		require.Equal(t, make([]int64, 8), since)
	}
}

func TestATopicWithOtherPartitionsIsRefused(t *testing.T) {
	t.Parallel()
	c := config(t, containers.SharedKafka(t).Addr())
	open(t, c)
	open(t, c) // as it is
	c.Partitions = 16
	_, err := kafka.Open(t.Context(), c)
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "has 8 partitions, want 16: set kafka.partitions to 8, or kafka.topic")
	require.Contains(t, kafka.Remedy(3), "set kafka.topic to a new name")
	require.NotContains(t, kafka.Remedy(3), "kafka.partitions to 3", "that would be refused")
	c.Topic, c.Create = c.Topic+"-none", false
	_, err = kafka.Open(t.Context(), c)
	require.ErrorIs(t, err, likes.ErrInvalid)
	for _, change := range []func(*kafka.Config){
		func(c *kafka.Config) { c.Partitions = 12 }, func(c *kafka.Config) { c.Addrs = nil }, func(c *kafka.Config) { c.Addrs = []string{"x"} },
		func(c *kafka.Config) { c.Topic = "a b" }, func(c *kafka.Config) { c.Create, c.MinISR = true, 2 }, func(c *kafka.Config) { c.Timeout = 0 },
	} {
		bad := config(t, "127.0.0.1:1")
		change(&bad)
		_, err := kafka.Open(t.Context(), bad)
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
	for _, change := range []func(*kafka.Config){
		func(c *kafka.Config) { c.Mechanism = "none" }, func(c *kafka.Config) { c.Mechanism = kafka.Plain }, func(c *kafka.Config) { c.Compression = "zip" },
	} {
		bad := config(t, "127.0.0.1:1")
		bad.Username, bad.Password = "u", "secret"
		change(&bad)
		_, err := kafka.Open(t.Context(), bad)
		require.ErrorIs(t, err, likes.ErrInvalid)
		require.NotContains(t, err.Error(), "secret")
	}
	gone := config(t, "127.0.0.1:1")
	gone.Timeout = 100 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err = kafka.Open(ctx, gone)
	require.ErrorIs(t, err, likes.ErrUnavailable)
}

// TestMoreReplicasThanBrokers uses the default of three replicas on one broker. That is not a configuration error,
// since more brokers may start.
func TestMoreReplicasThanBrokers(t *testing.T) {
	t.Parallel()
	c := config(t, containers.SharedKafka(t).Addr())
	c.Replication, c.MinISR = 3, 2
	_, err := kafka.Open(t.Context(), c)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "there are fewer brokers; start the others, or set kafka.replication and kafka.min_isr")
}

// TestARecordThatIsTooLargeIsTheCallersMistake and nothing of its part is there.
func TestARecordThatIsTooLargeIsTheCallersMistake(t *testing.T) {
	t.Parallel()
	l := open(t, config(t, containers.SharedKafka(t).Addr()))
	parts := []store.Part{
		{Partition: 0, Records: []store.Record{record("k", "a"), record("k", string(make([]byte, 2<<20)))}},
		{Partition: 1, Records: []store.Record{record("k", "b")}},
	}
	l.Append(t.Context(), parts)
	require.ErrorIs(t, parts[0].Err, likes.ErrInvalid)
	require.NoError(t, parts[1].Err)
	require.Empty(t, readAll(t, l, 0, 0))
}

// TestNobodyAsksForACallerWhoHasGone: with a cancelled context nothing is sent, and the error says so.
func TestNobodyAsksForACallerWhoHasGone(t *testing.T) {
	t.Parallel()
	l := open(t, config(t, containers.SharedKafka(t).Addr()))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 {
		parts := []store.Part{{Partition: 0, Records: []store.Record{record("k", "a")}}, {Partition: 1}}
		l.Append(ctx, parts)
		require.ErrorIs(t, parts[0].Err, likes.ErrUnavailable)
		require.NoError(t, parts[1].Err)
	}
	require.Empty(t, readAll(t, l, 0, 0))
}

// TestKilledAndPausedBroker: acknowledged records survive in order, and a paused broker causes a timeout.
func TestKilledAndPausedBroker(t *testing.T) {
	t.Parallel()
	broker := containers.StartKafka(t)
	c := config(t, broker.Addr())
	c.Timeout = time.Second
	l := open(t, c)
	var mu sync.Mutex
	acked := make([][]string, 8)
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for p := range 8 {
		writers.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				parts := []store.Part{{Partition: p, Records: []store.Record{record("k", fmt.Sprint(n))}}}
				began := time.Now()
				l.Append(ctx, parts)
				mu.Lock()
				switch err := parts[0].Err; {
				case err == nil:
					acked[p] = append(acked[p], fmt.Sprint(n))
				case !errors.Is(err, likes.ErrUnavailable) && !errors.Is(err, likes.ErrUncertain):
					t.Errorf("an append failed as %v", err)
				}
				mu.Unlock()
				if took := time.Since(began); took > time.Minute {
					t.Errorf("an append took %v", took)
				}
			}
		})
	}
	progress := func() {
		t.Helper()
		mu.Lock()
		var before [8]int
		for p := range before {
			before[p] = len(acked[p])
		}
		mu.Unlock()
		require.Eventually(t, func() bool {
			mu.Lock()
			defer mu.Unlock()
			for p, n := range before {
				if len(acked[p]) < n+20 {
					return false
				}
			}
			return true
		}, time.Minute, 10*time.Millisecond)
	}
	progress()
	broker.Kill(t)
	require.Error(t, l.Ping(t.Context()))
	count := func() (n int) {
		mu.Lock()
		defer mu.Unlock()
		for _, of := range acked {
			n += len(of)
		}
		return n
	}
	before := count()
	require.Never(t, func() bool { return count() > before }, 3*time.Second, 100*time.Millisecond, "nobody is there to have it")
	broker.Start(t)
	progress()
	broker.Pause(t)
	parts := []store.Part{{Partition: 0, Records: []store.Record{record("k", "paused")}}}
	l.Append(t.Context(), parts)
	require.ErrorIs(t, parts[0].Err, likes.ErrUncertain)
	require.Error(t, l.Ping(t.Context()))
	broker.Unpause(t)
	progress()
	stop()
	writers.Wait()
	for p := range 8 {
		at := 0
		rs := readAll(t, l, p, 0)
		for _, rec := range rs {
			if at < len(acked[p]) && acked[p][at] == string(rec.Value) {
				at++
			}
		}
		require.Equal(t, len(acked[p]), at, "partition %d has not what was acknowledged, in its order", p)
	}
}
