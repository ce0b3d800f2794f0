package changes_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/feedtest"
)

func TestCursorsExpireWhenAnotherDatabaseRollsBack(t *testing.T) {
	r, other := feedtest.SQLite(t), feedtest.SQLite(t)
	r.Feed.Databases = append(r.Feed.Databases, other.DB)
	require.NoError(t, r.Feed.Record(t.Context()))
	other.Replay(like(1, 1))
	cursor := read(r, "", 10).NextCursor
	backup, err := other.DB.ReadRows(t.Context(), outbox.All(tables.ChangeJobs), 10)
	require.NoError(t, err)
	other.Replay(like(2, 1))
	cursor = read(r, cursor, 10).NextCursor

	_, err = other.DB.EditRows(t.Context(), outbox.Edit{Put: backup})
	require.NoError(t, err)
	other.Replay(like(3, 1))
	require.Equal(t, []string{"3 like 1 request"}, lines(read(r, "", 10).Changes))
	_, err = r.Feed.Read(t.Context(), cursor, 10)
	require.ErrorIs(t, err, changes.ErrExpired)
}

// withEpoch is a database whose epoch the test sets.
type withEpoch struct {
	changes.Database
	store.SlotMaps
	epoch atomic.Int64
}

func (db *withEpoch) SlotMap(context.Context) (store.SlotMap, likes.Epoch, error) {
	return store.SlotMap{}, likes.Epoch(db.epoch.Load()), nil
}

func TestCursorsExpireAfterAnUnwatchedRestore(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		r := feedtest.SQLite(t)
		db := &withEpoch{Database: r.DB}
		r.Feed.Databases[0], r.Feed.Alone = db, true
		require.NoError(t, r.Feed.Record(t.Context()))
		cursor := read(r, "", 10).NextCursor
		serve := func(firstEpoch, laterEpoch int64) error {
			db.epoch.Store(firstEpoch)
			stop := r.Go(func(ctx context.Context) { r.Feed.Run(ctx, nil) })
			time.Sleep(time.Second)
			db.epoch.Store(laterEpoch)
			time.Sleep(15 * time.Second)
			stop()
			_, err := r.Feed.Read(t.Context(), cursor, 10)
			return err
		}
		require.NoError(t, serve(1, 2), "a failover that lost nothing")
		require.NoError(t, serve(1<<32+2, 1<<32+2), "a restart after a slot move")
		require.ErrorIs(t, serve(3, 3), changes.ErrExpired)
	})
}
