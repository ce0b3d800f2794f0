package changes_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/bubbletest"
	"likectl/pkg/changes"
	"likectl/pkg/internal/feedtest"
	"likectl/pkg/likes"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/tables"
)

func TestAStandbyRegionKeepsTheLatestChangesToSend(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		time.Sleep(time.Until(likes.ClockEpoch()))
		r := feedtest.SQLite(t)
		r.Feed.Alone = true
		stop := r.Go(func(ctx context.Context) { r.Feed.Run(ctx, []changes.Webhook{{Standby: true}}) })
		for user := range 2 {
			time.Sleep(50 * time.Second)
			r.Replay(like(user+1, 1))
		}
		time.Sleep(50 * time.Second)
		stop()
		jobs, err := r.DB.ReadRows(t.Context(), outbox.All(tables.ChangeJobs), 10)
		require.NoError(t, err)
		var webhook struct {
			State struct {
				Sent changes.Cursor
				Gap  bool
			}
		}
		require.NoError(t, json.Unmarshal(jobs[len(jobs)-1].Data, &webhook))
		require.True(t, webhook.State.Gap)
		require.Equal(t, []string{"2 like 1 request"}, lines(read(r, webhook.State.Sent.String(), 10).Changes))
	})
}
