package erase_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/memory"
)

// slowCopies names the user until a time.
type slowCopies struct{ until time.Time }

func (c slowCopies) Search(ctx context.Context, u likes.UserID) error { return c.Erase(ctx, u) }

func (c slowCopies) Erase(context.Context, likes.UserID) error {
	if time.Now().Before(c.until) {
		return likes.ErrNotYet
	}
	return nil
}

func TestNoReceiptWhileACopyNamesTheUser(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		ctx, s, began := t.Context(), memory.New(), time.Now()
		r, err := erase.NewLocal(s, erase.ReceiptConfig{Secret: make([]byte, 32), LogRetention: 1, BackupRetention: 1, Copies: slowCopies{began.Add(4 * time.Minute)}})
		require.NoError(t, err)
		require.NoError(t, s.BeginErase(ctx, []likes.UserID{1}, 0))
		_, err = s.StepErase(ctx, 1, 10)
		require.NoError(t, err)

		_, err = erase.NewWorker(r).Erase(ctx, 1)
		require.ErrorIs(t, err, likes.ErrNotYet)
		require.Zero(t, time.Since(began), "a request does not wait")
		_, err = r.Receipt(ctx, 1)
		require.ErrorIs(t, err, likes.ErrNotYet)
		found, err := r.Verify(ctx, 1, nil)
		require.NoError(t, err)
		require.Equal(t, "copies", found[0].What)
		_, err = r.Receipt(ctx, 1)
		require.NoError(t, err)
	})
}

// absentRegion is a store whose erasures wait for ever.
type absentRegion struct{ store.Eraser }

func (a absentRegion) StepErase(ctx context.Context, user likes.UserID, _ int) (store.Erasure, error) {
	at, _, err := a.Erasure(ctx, user)
	at.Waits = 1
	return at, err
}

func TestAWaitingErasureIsNotCalledAMerge(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		work, err := erase.New(absentRegion{memory.New()}, erase.Config{Users: []likes.UserID{1}, PerSecond: 1}, nil)
		require.NoError(t, err)
		_, err = work.Run(t.Context())
		require.ErrorContains(t, err, "other regions")
		require.NotContains(t, err.Error(), "merge")
	})
}
