package postgres_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
)

type storeCall func(context.Context, *postgres.Store) error

// A slot move or a change of topic raises the epoch on the same server. Only a failover may fail the calls under way.
func TestARaisedEpochIsNoFailover(t *testing.T) {
	t.Parallel()
	const raised, promoted likes.Epoch = 2<<32 + 1, 1<<32 + 2
	item := likes.Item{Type: 1, ID: 1}
	for name, call := range map[string]storeCall{
		"check visibility": func(ctx context.Context, s *postgres.Store) error {
			return s.Facts(ctx, 1, []likes.Item{item}, make([]visibility.Facts, 1))
		},
		"forget events": func(ctx context.Context, s *postgres.Store) error {
			_, err := s.Forget(ctx, time.Now(), 1)
			return err
		},
		"list likers": func(ctx context.Context, s *postgres.Store) error {
			_, err := s.Likers(ctx, likes.Likes, item, 0, 1)
			return err
		},
		"read topics": func(ctx context.Context, s *postgres.Store) error {
			_, err := s.Tables().Scan(ctx, tables.ItemTopics, nil, 1)
			return err
		},
		"read the log's progress": func(ctx context.Context, s *postgres.Store) error {
			_, err := s.Progress(ctx, topic)
			return err
		},
		"read counts": func(ctx context.Context, s *postgres.Store) error {
			return s.Counts(ctx, likes.Likes, []likes.Item{item}, make([]store.CountRow, 1))
		},
		"write in a transaction": func(ctx context.Context, s *postgres.Store) error {
			return s.LeaveInstance(ctx, "holder")
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, seeEpochDuring(t, raised, call))
			require.ErrorContains(t, seeEpochDuring(t, promoted, call), "a replica was promoted")
		})
	}
}

// seeEpochDuring has a new store learn of an epoch while a call waits for a lock, and returns the call's error.
func seeEpochDuring(t *testing.T, epoch likes.Epoch, call storeCall) error {
	t.Helper()
	ctx := t.Context()
	r := newRaw(t, containers.SharedPostgres(t))
	tx, err := connect(t, r.dsn).Begin(ctx)
	require.NoError(t, err)
	_, err = tx.Exec(ctx, "lock table items, edges, counters, item_topics, likectl_instances, likectl_log, tally_events")
	require.NoError(t, err)

	done := make(chan error, 1)
	go func() { done <- call(ctx, r.Store) }()
	awaitLocks(t, r, 1)
	_, err = tx.Exec(ctx, "update likectl_meta set epoch = $1", int64(epoch>>32))
	require.NoError(t, err)
	postgres.SeeEpoch(r.Store, epoch)
	require.NoError(t, tx.Commit(ctx))
	return <-done
}
