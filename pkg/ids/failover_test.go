package ids_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlite"
	"likectl/testcontainers/support/bubbletest"
)

// primary is the database that currently takes a service's writes.
type primary struct {
	atomic.Pointer[sqlite.Store]
}

func (p *primary) Names(ctx context.Context, keys []int64) ([]ids.Entry, error) {
	return p.Load().Names(ctx, keys)
}

func (p *primary) AddNames(ctx context.Context, entries []ids.Entry) ([]ids.Entry, error) {
	return p.Load().AddNames(ctx, entries)
}

func (p *primary) start(t *testing.T, f *journal.Follower) *ids.Dictionary {
	t.Helper()
	d, err := ids.Start(ids.Config{Store: p, Copy: p, Secret: func() [16]byte { return [16]byte{1} }, Absent: time.Hour, Journal: f})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close(context.WithoutCancel(t.Context()))) })
	return d
}

func TestAnIDThatAFailoverLostIsStoredByTheNextWrite(t *testing.T) {
	db, replica, f, names := new(primary), open(t), journal.New(), users("ann")
	db.Store(open(t))
	made, d := keys(t, db.start(t, nil), ids.Create, names), db.start(t, f)
	require.Equal(t, made, keys(t, d, ids.Cached, names))

	db.Store(replica)
	f.Touch(journal.All)
	require.Equal(t, []int64{0}, keys(t, d, ids.Cached, names), "a write creates only the ids that it does not find")
	require.Equal(t, []int64{0}, keys(t, d, ids.Cached, names))
	require.Equal(t, made, keys(t, d, ids.Create, names))
	texts, err := d.Texts(t.Context(), made)
	require.NoError(t, err)
	require.Equal(t, "ann", texts[made[0]])
}

// Likes in a spool or in the log have only the key, and outlive the failover.
func TestAnIDThatAFailoverLostIsStoredAgainByItsCreator(t *testing.T) {
	db, replica, f := new(primary), open(t), journal.New()
	db.Store(open(t))
	d := db.start(t, f)
	made := keys(t, d, ids.Create, users("ann"))

	db.Store(replica)
	f.Touch(journal.All)
	require.Eventually(t, func() bool {
		texts, err := d.Texts(t.Context(), made)
		return err == nil && texts[made[0]] == "ann"
	}, time.Minute, 10*time.Millisecond)
}

func TestALostIDHasItsTextBeforeTheJournalReportsTheFailover(t *testing.T) {
	db := new(primary)
	db.Store(open(t))
	d := db.start(t, nil)
	made := keys(t, d, ids.Create, users("ann"))

	db.Store(open(t))
	texts, err := d.Texts(t.Context(), append(made, 1))
	require.NoError(t, err)
	require.Equal(t, map[int64]string{made[0]: "ann"}, texts)
}

// flaky is a database that has lost everything, and whose next writes fail.
type flaky struct {
	ids.Store
	failures, stored atomic.Int64
}

func (f *flaky) AddNames(_ context.Context, entries []ids.Entry) ([]ids.Entry, error) {
	if f.failures.Add(-1) >= 0 {
		return nil, likes.ErrUnavailable
	}
	f.stored.Add(int64(len(entries)))
	return entries, nil
}

func TestIDsAreStoredAgainAfterEachFailoverUntilTheyAreOld(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		db, f := new(flaky), journal.New()
		poll := func(context.Context) ([]journal.Bucket, error) { return nil, nil }
		go f.FollowAll(t.Context(), []journal.Reader{poll}, time.Second, slog.New(slog.DiscardHandler))
		d, err := ids.Start(ids.Config{Store: db, Copy: db, Secret: func() [16]byte { return [16]byte{1} }, Journal: f})
		require.NoError(t, err)
		storedAgain := func(failures int64) int64 {
			db.stored.Store(0)
			db.failures.Store(failures)
			f.Touch(journal.All)
			time.Sleep(time.Second)
			return db.stored.Load()
		}
		keys(t, d, ids.Create, users("ann"))
		require.NoError(t, d.CreateWith(t.Context(), ids.Name{Kind: ids.Items, Text: "a"}, func(ids.Entry) (bool, error) { return true, nil }))
		require.EqualValues(t, 2, storedAgain(0))
		require.EqualValues(t, 2, storedAgain(3))
		time.Sleep(journal.MaxAge + time.Second)
		require.Zero(t, storedAgain(0))
		require.NoError(t, d.Close(t.Context()))
	})
}
