package changes_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/feedtest"
	"likectl/testcontainers/support/logtest"
)

func TestAJobLogsItsRecoveryWhileItRuns(t *testing.T) {
	t.Parallel()
	var log logtest.Buffer
	feed := feedtest.SQLite(t).Feed
	feed.Log = slog.New(slog.NewTextHandler(&log, nil))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	runs := 0
	changes.RunJob(ctx, feed, changes.TopJob, "trial", func(ctx context.Context, j *changes.Job[int]) error {
		runs++
		if runs == 1 {
			return likes.ErrUnavailable
		}
		j.Succeeded(ctx)
		stop()
		return ctx.Err()
	})
	require.Regexp(t, `^.*WARN.*job=trial.*\n.*recovered.*job=trial.*\n$`, log.String())
}
