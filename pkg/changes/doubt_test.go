package changes_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

func TestADoubtKeepsTheChangesAndTheirIDs(t *testing.T) {
	for name, step := range map[string]int64{"restarts": 1 << 32, "failovers": 1} {
		t.Run(name, func(t *testing.T) {
			writes := []likes.Mutation{like(1, 1), like(2, 2), like(3, 3)} // virtual time is too early for a clock
			bubbletest.Run(t, func(t *testing.T) {
				r := recording(t)
				db := &withEpoch{Database: r.DB}
				db.epoch.Store(1)
				r.Feed.Databases[0] = db
				replaceInstance := func() {
					db.epoch.Add(step)
					r.Feed.WitnessFile = filepath.Join(t.TempDir(), "end")
					defer serve(r)()
					time.Sleep(15 * time.Second)
				}
				replaceInstance()
				for n, write := range writes {
					r.Replay(write)
					before := read(r, "", 10)
					require.Len(t, before.Changes, n+1)
					replaceInstance()
					_, err := r.Feed.Read(t.Context(), before.NextCursor, 10)
					require.ErrorIs(t, err, changes.ErrExpired)
					require.Equal(t, before.Changes, read(r, "", 10).Changes)
				}
			})
		})
	}
}

func TestALossIsReportedOnce(t *testing.T) {
	r := recording(t)
	r.Replay(like(1, 1))
	failover := time.Now()
	for _, want := range []error{changes.ErrExpired, nil} {
		before := read(r, "", 10)
		require.Len(t, before.Changes, 1)
		require.NoError(t, r.Feed.ReportLoss(t.Context(), 0, failover))
		_, err := r.Feed.Read(t.Context(), before.NextCursor, 10)
		require.ErrorIs(t, err, want)
	}
}
