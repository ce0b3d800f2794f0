package changes_test

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/testcontainers/support/bubbletest"
)

func TestAnUnwatchedRestartNeedsAWitness(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		r, dir := recording(t), t.TempDir()
		db := &withEpoch{Database: r.DB}
		r.Feed.Databases[0] = db
		cursor := read(r, "", 10).NextCursor
		start := func(restarts int64, folder string) error {
			db.epoch.Store(restarts<<32 + 1)
			r.Feed.WitnessFile = filepath.Join(dir, folder)
			stop := serve(r)
			time.Sleep(15 * time.Second)
			stop()
			_, err := r.Feed.Read(t.Context(), cursor, 10)
			return err
		}
		require.NoError(t, start(1, "a"))
		require.NoError(t, start(2, "a"), "the file shows that nothing was lost")
		require.NoError(t, start(2, "b"), "Postgres has kept running")

		r.Feed.Worker = true
		require.NoError(t, start(3, "new"), "a worker leaves the decision to the API servers")
		r.Feed.Worker = false
		require.NoError(t, start(3, "a"))
		require.ErrorIs(t, start(4, "c"), changes.ErrExpired)
	})
}

func TestAWitnessWithoutEpochsWarnsOnce(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var log strings.Builder
		r := recording(t)
		r.Feed.Log = slog.New(slog.NewTextHandler(&log, nil))
		r.Feed.WitnessFile = filepath.Join(t.TempDir(), "end")
		stop := serve(r)
		time.Sleep(5 * time.Second)
		stop()
		require.Equal(t, 1, strings.Count(log.String(), "does not implement store.SlotMaps"))
	})
}
