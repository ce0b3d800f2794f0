package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Log tests an implementation of [store.Log]. open is called once per test, and returns an empty log with the given
// partition count.
//
// If the log has a method Expire(ctx, partition, before) error, reading expired records is tested too.
func Log(t *testing.T, open func(tb testing.TB, partitions int) store.Log) {
	tests := []struct {
		name string
		run  func(*testing.T, store.Log)
	}{
		{"WhatIsAppendedIsReadInOrderFromEveryOffset", testLogOrder},
		{"BytesComeBackAsTheyWere", testLogBytes},
		{"NothingAppendedIsNothing", testLogNothing},
		{"ConcurrentAppendsAreWholeAndInTheOrderOfTheirAppender", testLogConcurrent},
		{"AnIdleReaderSaysWhereTheEndIs", testLogIdle},
		{"AReaderGetsWhatComesWhileItWaits", testLogFollow},
		{"ReadersAreIndependent", testLogReaders},
		{"ALongReadIsInBoundedPieces", testLogBounded},
		{"AnEndedContextAppendsNothingSilently", testLogEndedAppend},
		{"AnEndedContextCostsAReaderNothing", testLogEndedRead},
		{"AnOffsetBeyondTheEndIsOutOfTheLog", testLogBeyond},
		{"ARecordThatHasExpiredIsOutOfTheLog", testLogExpired},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			l := open(t, logPartitions)
			require.Equal(t, logPartitions, l.Partitions())
			test.run(t, l)
		})
	}
}

const (
	logPartitions = 4
	// maxLogRead is more than the few megabytes of one answer.
	maxLogRead = 8 << 20
)

func logRecord(key, value string) store.Record {
	return store.Record{Time: time.Now().UTC().Truncate(time.Millisecond), Key: []byte(key), Value: []byte(value)}
}

// appendTo appends records to one partition, and returns them with their offsets.
func appendTo(t *testing.T, l store.Log, partition int, rs ...store.Record) []store.Record {
	t.Helper()
	parts := []store.Part{{Partition: partition, Records: rs}}
	l.Append(t.Context(), parts)
	require.NoError(t, parts[0].Err)
	for i := range rs {
		rs[i].Offset = parts[0].First + int64(i)
	}
	return rs
}

// readLog reads a partition from an offset to its end.
func readLog(t *testing.T, l store.Log, partition int, from int64) (all []store.Record) {
	t.Helper()
	bounds, err := l.Bounds(t.Context())
	require.NoError(t, err)
	r, err := l.Read(t.Context(), partition, from)
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	for next := from; next < bounds[partition].End; {
		rs, end, err := r.Next(t.Context())
		require.NoError(t, err)
		require.GreaterOrEqual(t, end, bounds[partition].End, "the end as of then")
		require.NotEmpty(t, rs, "offset %d of %d", next, end)
		for i := range rs {
			require.Equal(t, next, rs[i].Offset)
			next++
		}
		all = append(all, copyRecords(rs)...)
	}
	return all
}

// requireRecords compares records as they are written and read: an empty key is no key.
func requireRecords(t *testing.T, want, got []store.Record) {
	t.Helper()
	require.Len(t, got, len(want))
	want, got = copyRecords(want), copyRecords(got)
	for i := range want {
		require.Equal(t, want[i], got[i])
	}
}

func testLogOrder(t *testing.T, l store.Log) {
	want := make([][]store.Record, logPartitions)
	for round := range 3 {
		var parts []store.Part
		for p := logPartitions - 1; p > 0; p-- {
			part := store.Part{Partition: p}
			for i := range p {
				part.Records = append(part.Records, logRecord(fmt.Sprint(p), fmt.Sprintf("%d.%d", round, i)))
			}
			parts = append(parts, part)
		}
		l.Append(t.Context(), parts)
		for _, part := range parts {
			require.NoError(t, part.Err)
			require.EqualValues(t, len(want[part.Partition]), part.First)
			for i, r := range part.Records {
				r.Offset = part.First + int64(i)
				want[part.Partition] = append(want[part.Partition], r)
			}
		}
	}
	bounds, err := l.Bounds(t.Context())
	require.NoError(t, err)
	require.Len(t, bounds, logPartitions)
	for p := range logPartitions {
		require.Equal(t, store.LogBounds{End: int64(3 * p)}, bounds[p])
		for from := range len(want[p]) + 1 {
			requireRecords(t, want[p][from:], readLog(t, l, p, int64(from)))
		}
	}
}

func testLogBytes(t *testing.T, l store.Log) {
	every := make([]byte, 256)
	for i := range every {
		every[i] = byte(i)
	}
	rs := []store.Record{
		logRecord("", ""),
		logRecord(string(every), string(every)),
		logRecord("2:9007199254740993", string(bytes.Repeat(every, 400))),
		logRecord("k", `{"v":1}`),
		{Time: time.Date(2021, 2, 3, 4, 5, 6, 7_000_000, time.UTC), Key: []byte("old"), Value: []byte("x")},
	}
	rs[3].Headers = map[string]string{"reason": "no event: ünread\n", "topic": "likes", "empty": ""}
	requireRecords(t, appendTo(t, l, 1, rs...), readLog(t, l, 1, 0))
}

func testLogNothing(t *testing.T, l store.Log) {
	l.Append(t.Context(), nil)
	parts := []store.Part{{Partition: 0}, {Partition: 1, Records: []store.Record{logRecord("k", "v")}}, {Partition: 2}}
	l.Append(t.Context(), parts)
	for _, p := range parts {
		require.NoError(t, p.Err)
	}
	bounds, err := l.Bounds(t.Context())
	require.NoError(t, err)
	require.Equal(t, []store.LogBounds{{}, {End: 1}, {}, {}}, bounds)
}

func testLogConcurrent(t *testing.T, l store.Log) {
	const writers, rounds = 8, 20
	var all errgroup.Group
	for w := range writers {
		all.Go(func() error {
			for i := range rounds {
				var parts []store.Part
				for p := range logPartitions {
					who := fmt.Sprint(w)
					parts = append(parts, store.Part{Partition: p, Records: []store.Record{logRecord(who, fmt.Sprint(2*i)), logRecord(who, fmt.Sprint(2*i+1))}})
				}
				l.Append(t.Context(), parts)
				for _, p := range parts {
					if p.Err != nil {
						return p.Err
					}
				}
			}
			return nil
		})
	}
	require.NoError(t, all.Wait())
	for p := range logPartitions {
		rs := readLog(t, l, p, 0)
		require.Len(t, rs, writers*rounds*2)
		next := map[string]int{}
		for i, r := range rs {
			who := string(r.Key)
			require.Equal(t, fmt.Sprint(next[who]), string(r.Value), "the order of appender %s", who)
			next[who]++
			if i%2 == 1 {
				require.Equal(t, rs[i-1].Key, r.Key, "an append is whole")
			}
		}
	}
}

func testLogIdle(t *testing.T, l store.Log) {
	appendTo(t, l, 2, logRecord("k", "a"), logRecord("k", "b"))
	for _, from := range []int64{2, 0} {
		r, err := l.Read(t.Context(), 2, from)
		require.NoError(t, err)
		if from == 0 {
			rs, end, err := r.Next(t.Context())
			require.NoError(t, err)
			require.Len(t, rs, 2)
			require.EqualValues(t, 2, end)
		}
		began := time.Now()
		rs, end, err := r.Next(t.Context())
		require.NoError(t, err)
		require.Empty(t, rs)
		require.EqualValues(t, 2, end)
		require.Less(t, time.Since(began), time.Minute, "it waits for half a second at most, on a free machine")
		require.NoError(t, r.Close())
	}
}

func testLogFollow(t *testing.T, l store.Log) {
	r, err := l.Read(t.Context(), 3, 0)
	require.NoError(t, err)
	const n = 50
	got := make(chan error, 1)
	go func() {
		for next := int64(0); next < n; {
			rs, end, err := r.Next(t.Context())
			if err != nil {
				got <- err
				return
			}
			for _, r := range rs {
				if r.Offset != next || string(r.Value) != fmt.Sprint(next) || end <= next {
					got <- fmt.Errorf("record %d of %d is %q, want number %d", r.Offset, end, r.Value, next)
					return
				}
				next++
			}
		}
		got <- nil
	}()
	for i := range n {
		appendTo(t, l, 3, logRecord("k", fmt.Sprint(i)))
	}
	require.NoError(t, <-got)
	require.NoError(t, r.Close())
}

func testLogReaders(t *testing.T, l store.Log) {
	want := appendTo(t, l, 0, logRecord("a", "0"), logRecord("b", "1"), logRecord("c", "2"))
	one, err := l.Read(t.Context(), 0, 0)
	require.NoError(t, err)
	rs, _, err := one.Next(t.Context())
	require.NoError(t, err)
	require.NotEmpty(t, rs)
	requireRecords(t, want[1:], readLog(t, l, 0, 1))
	requireRecords(t, want[:len(rs)], rs) // records stay valid until that reader's next call
	require.NoError(t, one.Close())
	requireRecords(t, want, readLog(t, l, 0, 0))
}

func testLogBounded(t *testing.T, l store.Log) {
	const n, size = 1200, 10 << 10
	value := bytes.Repeat([]byte("0123456789abcdef"), size/16)
	for from := 0; from < n; from += 50 {
		rs := make([]store.Record, 50)
		for i := range rs {
			rs[i] = logRecord(fmt.Sprint(from+i), string(value))
		}
		appendTo(t, l, 1, rs...)
	}
	r, err := l.Read(t.Context(), 1, 0)
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	for next := 0; next < n; {
		rs, _, err := r.Next(t.Context())
		require.NoError(t, err)
		require.NotEmpty(t, rs)
		total := 0
		for _, rec := range rs {
			require.EqualValues(t, next, rec.Offset)
			require.Equal(t, fmt.Sprint(next), string(rec.Key))
			require.True(t, bytes.Equal(value, rec.Value), "record %d", next)
			total += len(rec.Value)
			next++
		}
		require.Less(t, total, maxLogRead)
	}
}

func testLogEndedAppend(t *testing.T, l store.Log) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	parts := []store.Part{{Partition: 0, Records: []store.Record{logRecord("k", "v")}}, {Partition: 1, Records: []store.Record{logRecord("k", "v")}}}
	l.Append(ctx, parts)
	for p, part := range parts {
		rs := readLog(t, l, p, 0)
		switch {
		case part.Err == nil:
			require.Len(t, rs, 1)
		case errors.Is(part.Err, likes.ErrUnavailable):
			require.Empty(t, rs, "it said that surely nothing was appended")
		default:
			require.ErrorIs(t, part.Err, likes.ErrUncertain)
		}
	}
}

func testLogEndedRead(t *testing.T, l store.Log) {
	want := appendTo(t, l, 0, logRecord("a", "0"), logRecord("b", "1"))
	r, err := l.Read(t.Context(), 0, 0)
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, _, err = r.Next(ctx)
	require.Error(t, err)
	var got []store.Record
	for len(got) < len(want) {
		rs, _, err := r.Next(t.Context())
		require.NoError(t, err)
		require.NotEmpty(t, rs)
		got = append(got, copyRecords(rs)...)
	}
	requireRecords(t, want, got)
}

func testLogBeyond(t *testing.T, l store.Log) {
	appendTo(t, l, 0, logRecord("k", "a"), logRecord("k", "b"))
	_, err := l.Read(t.Context(), 0, 3)
	var out *store.OutOfLogError
	require.ErrorAs(t, err, &out)
	require.Equal(t, &store.OutOfLogError{Partition: 0, From: 3, LogBounds: store.LogBounds{End: 2}}, out)
	r, err := l.Read(t.Context(), 0, 2)
	require.NoError(t, err, "the end is where the next one will be")
	require.NoError(t, r.Close())
	for _, wrong := range [][2]int{{-1, 0}, {logPartitions, 0}, {0, -1}} {
		_, err = l.Read(t.Context(), wrong[0], int64(wrong[1]))
		require.ErrorIs(t, err, likes.ErrInvalid, "partition %d offset %d", wrong[0], wrong[1])
	}
}

func testLogExpired(t *testing.T, l store.Log) {
	e, ok := l.(interface {
		Expire(ctx context.Context, partition int, before int64) error
	})
	if !ok {
		t.Skipf("%T cannot let records expire on command", l)
	}
	want := appendTo(t, l, 1, logRecord("k", "0"), logRecord("k", "1"), logRecord("k", "2"), logRecord("k", "3"), logRecord("k", "4"))
	late, err := l.Read(t.Context(), 1, 1)
	require.NoError(t, err)
	require.NoError(t, e.Expire(t.Context(), 1, 3))
	bounds, err := l.Bounds(t.Context())
	require.NoError(t, err)
	require.Equal(t, store.LogBounds{First: 3, End: 5}, bounds[1])
	var out *store.OutOfLogError
	_, err = l.Read(t.Context(), 1, 2)
	require.ErrorAs(t, err, &out)
	require.Equal(t, &store.OutOfLogError{Partition: 1, From: 2, LogBounds: bounds[1]}, out)
	_, _, err = late.Next(t.Context())
	require.ErrorAs(t, err, &out, "a reader that was there before is told, too")
	require.Equal(t, &store.OutOfLogError{Partition: 1, From: 1, LogBounds: bounds[1]}, out)
	require.NoError(t, late.Close())
	requireRecords(t, want[3:], readLog(t, l, 1, 3))
	require.EqualValues(t, 5, appendTo(t, l, 1, logRecord("k", "5"))[0].Offset, "offsets go on")
	require.NoError(t, e.Expire(t.Context(), 1, 6))
	require.Empty(t, readLog(t, l, 1, 6), "a partition whose records have all expired has its end")
}
