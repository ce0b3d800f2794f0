package kafka_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/store"
)

func TestReadersOfABacklogShareOneBudget(t *testing.T) {
	t.Parallel()
	const records, size = 48, 5000 // a record is larger than the smallest fetch
	c := config(t, inProcess(t, 1).ListenAddrs()[0])
	c.MaxFetch, c.Compression = 256<<10, "none"
	c.Timeout = time.Minute
	l := open(t, c)
	for range records {
		parts := []store.Part{{Records: []store.Record{record("1:1", strings.Repeat("x", size))}}}
		l.Append(t.Context(), parts)
		require.NoError(t, parts[0].Err)
	}
	next := func(r store.LogReader) int {
		rs, _, err := r.Next(t.Context())
		require.NoError(t, err)
		return len(rs)
	}

	all, read, held := make([]store.LogReader, 128), make([]int, 128), 0
	for i := range all {
		var err error
		all[i], err = l.Read(t.Context(), 0, 0)
		require.NoError(t, err)
		read[i] = next(all[i])
		held += read[i] * size
	}
	require.Equal(t, records, read[0], "a single reader gets whole fetches")
	require.Positive(t, slices.Min(read))
	require.Less(t, held, 36*c.MaxFetch)

	kept := make([]int, len(all))
	var caughtUp errgroup.Group
	for i, r := range all {
		caughtUp.Go(func() error {
			for empty := 0; empty < 2; {
				rs, _, err := r.Next(t.Context())
				if err != nil {
					return err
				}
				read[i] += len(rs)
				kept[i] = cap(rs)
				if len(rs) == 0 {
					empty++
				}
			}
			return nil
		})
	}
	require.NoError(t, caughtUp.Wait())
	require.Equal(t, slices.Repeat([]int{records}, len(all)), read)
	require.LessOrEqual(t, slices.Max(kept), 2, "idle readers keep no large buffers")

	for range 40 {
		r, err := l.Read(t.Context(), 0, 0)
		require.NoError(t, err)
		require.Equal(t, records, next(r), "idle and closed readers have returned their shares")
		require.NoError(t, r.Close())
	}
}
