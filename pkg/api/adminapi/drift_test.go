package adminapi_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/api/adminapi"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// TestWalksTellHowOldDriftIs: drift is dated after the last scan that left all counters correct.
func TestWalksTellHowOldDriftIs(t *testing.T) {
	a := &auditor{counters: 10, wrong: map[store.Key]store.Drift{likeKey(7): drift(7)}}
	type ended struct {
		config reconcile.Config
		sum    reconcile.Summary
		err    error
	}
	var told []reconcile.Found
	var ends []ended
	server := httptest.NewServer(adminapi.New(adminapi.Config{
		Auditor: a, Authorize: func(*http.Request) error { return nil }, Log: slog.New(slog.DiscardHandler),
		Drifted: func(f reconcile.Found) { told = append(told, f) },
		Reconciled: func(c reconcile.Config, sum reconcile.Summary, err error) {
			ends = append(ends, ended{c, sum, err})
		},
	}))
	defer server.Close()
	c := client(t, server.URL)
	walk := func(dryRun bool, keys ...store.Key) (found []reconcile.Found) {
		_, err := c.Reconcile(t.Context(), reconcile.Config{PerSecond: reconcile.MaxPerSecond, DryRun: dryRun, Keys: keys},
			func(int64, int64) {}, func(f reconcile.Found) error { found = append(found, f); return nil })
		require.NoError(t, err)
		require.Equal(t, told[len(told)-len(found):], found)
		return found
	}
	require.Zero(t, walk(true)[0].RightAt, "nothing is known at first")
	require.Zero(t, walk(true)[0].RightAt, "a dry run leaves it as it is")
	require.Zero(t, walk(false, likeKey(7))[0].RightAt)
	a.wrong[likeKey(8)] = drift(8)
	before := time.Now()
	require.Zero(t, walk(false)[0].RightAt, "of one counter says nothing of others")
	after := time.Now()
	a.wrong[likeKey(9)] = drift(9)
	f := walk(true)[0]
	require.WithinRange(t, f.RightAt, before, after)
	require.Equal(t, reconcile.Missing, f.Cause())
	require.Equal(t, f.RightAt, walk(false, likeKey(9))[0].RightAt)

	require.Len(t, ends, 6)
	require.Equal(t, reconcile.Summary{Checked: 10, Drifted: 1, Magnitude: 5}, ends[4].sum)
	require.Equal(t, f.RightAt, ends[4].config.RightAt)
	a.err = likes.Errorf(likes.ErrFenced, "another epoch")
	_, err := c.Reconcile(t.Context(), reconcile.Config{PerSecond: 1}, nil, nil)
	require.Error(t, err)
	require.ErrorIs(t, ends[6].err, likes.ErrFenced)
}

// busyAuditor has a counter that changes too fast to be compared.
type busyAuditor struct{ store.Auditor }

func (a busyAuditor) Audit(ctx context.Context, after store.Key, limit int) (store.Audit, error) {
	audit, err := a.Auditor.Audit(ctx, after, limit)
	audit.Busy = []store.Key{likeKey(1)}
	return audit, err
}

func TestAWalkThatSkipsACounterIsNotClean(t *testing.T) {
	var rightAt time.Time
	server := httptest.NewServer(adminapi.New(adminapi.Config{
		Auditor: busyAuditor{&auditor{counters: 10}}, Authorize: func(*http.Request) error { return nil }, Log: slog.New(slog.DiscardHandler),
		Reconciled: func(c reconcile.Config, _ reconcile.Summary, _ error) { rightAt = c.RightAt },
	}))
	defer server.Close()
	for range 2 {
		_, err := client(t, server.URL).Reconcile(t.Context(), reconcile.Config{PerSecond: reconcile.MaxPerSecond}, func(int64, int64) {}, nil)
		require.NoError(t, err)
	}
	require.Zero(t, rightAt)
}
