package ids_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/ids"
	"likectl/testcontainers/support/bubbletest"
)

// askedKeys is an empty dictionary that records its lookups.
type askedKeys struct {
	ids.Store
	keys []int64
}

func (a *askedKeys) Names(_ context.Context, keys []int64) ([]ids.Entry, error) {
	a.keys = append(a.keys, keys...)
	return nil, nil
}

func TestAnAbsentIDStaysCachedUntilTheJournalReportsIt(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		db, f := &askedKeys{}, journal.New()
		go f.FollowAll(t.Context(), []journal.Reader{func(context.Context) ([]journal.Bucket, error) { return nil, nil }}, time.Second, slog.New(slog.DiscardHandler))
		d, err := ids.Start(ids.Config{Store: db, Copy: db, Secret: func() [16]byte { return [16]byte{1} }, Absent: time.Second, Journal: f})
		require.NoError(t, err)
		lookups := func() int {
			_, err := d.Keys(t.Context(), []ids.Name{{Kind: ids.Items, Text: "new"}}, ids.Cached)
			require.NoError(t, err)
			return len(db.keys)
		}
		require.Equal(t, 1, lookups())
		time.Sleep(journal.MaxAge - time.Minute - time.Second)
		require.Equal(t, 1, lookups())
		f.Touch(journal.OfName(db.keys[0]))
		require.Equal(t, 2, lookups())
		time.Sleep(journal.MaxAge + time.Second)
		require.Equal(t, 3, lookups(), "a change may not have been reported")
		require.NoError(t, d.Close(t.Context()))
	})
}
