package storetest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/bubbletest"
)

func TestMemoryLog(t *testing.T) {
	t.Parallel()
	storetest.Log(t, func(_ testing.TB, partitions int) store.Log { return storetest.NewMemoryLog(partitions) })
}

func one(value string) store.Record { return store.Record{Key: []byte("k"), Value: []byte(value)} }

func TestMemoryLogFailsOnCommand(t *testing.T) {
	t.Parallel()
	l := storetest.NewMemoryLog(3)
	before, after := errors.New("before"), errors.New("after")
	l.OnAppend(func(p store.Part) storetest.LogFault {
		return [...]storetest.LogFault{{}, {Before: before}, {After: after}}[p.Partition]
	})
	parts := []store.Part{{Partition: 0, Records: []store.Record{one("x")}}, {Partition: 1, Records: []store.Record{one("x")}}, {Partition: 2, Records: []store.Record{one("x")}}}
	l.Append(t.Context(), parts)
	require.NoError(t, parts[0].Err)
	require.ErrorIs(t, parts[1].Err, before)
	require.ErrorIs(t, parts[2].Err, after)
	require.Len(t, l.Records(0), 1)
	require.Empty(t, l.Records(1))
	require.Len(t, l.Records(2), 1)
	l.OnAppend(nil)
	l.Append(t.Context(), parts)
	require.NoError(t, errors.Join(parts[0].Err, parts[1].Err, parts[2].Err))

	away := errors.New("away")
	r, err := l.Read(t.Context(), 0, 0)
	require.NoError(t, err)
	l.OnRead(func(int) error { return away })
	_, _, err = r.Next(t.Context())
	require.ErrorIs(t, err, away)
	_, err = l.Bounds(t.Context())
	require.ErrorIs(t, err, away)
	l.OnRead(nil)
	rs, _, err := r.Next(t.Context())
	require.NoError(t, err)
	require.Len(t, rs, 2, "a failed look costs no record")
}

func TestMemoryLogTellsWhoIsBeyondAnEndThatWasLost(t *testing.T) {
	t.Parallel()
	l := storetest.NewMemoryLog(1)
	l.Append(t.Context(), []store.Part{{Records: []store.Record{one("a"), one("b"), one("c")}}})
	r, err := l.Read(t.Context(), 0, 3)
	require.NoError(t, err)
	l.Lose(0, 9) // nothing is there to lose
	l.Lose(0, 1)
	var out *store.OutOfLogError
	_, _, err = r.Next(t.Context())
	require.ErrorAs(t, err, &out)
	require.Equal(t, &store.OutOfLogError{From: 3, LogBounds: store.LogBounds{End: 1}}, out)
	parts := []store.Part{{Records: []store.Record{one("d")}}}
	l.Append(t.Context(), parts)
	require.EqualValues(t, 1, parts[0].First, "the offset is given again")
}

// TestMemoryLogSpoilsWhatIsKeptTooLong: records kept past the next read are overwritten, and appended memory may be
// reused safely.
func TestMemoryLogSpoilsWhatIsKeptTooLong(t *testing.T) {
	t.Parallel()
	l := storetest.NewMemoryLog(1)
	mine := one("a")
	l.Append(t.Context(), []store.Part{{Records: []store.Record{mine}}})
	mine.Value[0] = 'z'
	r, err := l.Read(t.Context(), 0, 0)
	require.NoError(t, err)
	rs, _, err := r.Next(t.Context())
	require.NoError(t, err)
	kept := rs[0].Value
	require.Equal(t, "a", string(kept))
	_, _, err = r.Next(t.Context())
	require.NoError(t, err)
	require.NotEqual(t, "a", string(kept))
	require.Equal(t, "a", string(l.Records(0)[0].Value))
	require.Panics(t, func() { l.Append(t.Context(), []store.Part{{}, {}}) }, "a partition twice")
}

// TestMemoryLogInABubble: the log works in virtual time.
func TestMemoryLogInABubble(t *testing.T) {
	t.Parallel()
	bubbletest.Run(t, func(t *testing.T) {
		l := storetest.NewMemoryLog(1)
		r, err := l.Read(t.Context(), 0, 0)
		require.NoError(t, err)
		began := time.Now()
		rs, _, err := r.Next(t.Context())
		require.NoError(t, err)
		require.Empty(t, rs)
		require.Equal(t, 100*time.Millisecond, time.Since(began))
		go func() {
			time.Sleep(30 * time.Millisecond)
			l.Append(t.Context(), []store.Part{{Records: []store.Record{one("a")}}})
		}()
		began = time.Now()
		rs, _, err = r.Next(t.Context())
		require.NoError(t, err)
		require.Len(t, rs, 1)
		require.Equal(t, 30*time.Millisecond, time.Since(began))
	})
}
