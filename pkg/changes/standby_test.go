package changes_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/feedtest"
)

func TestAStandbyRegionKeepsTheLatestChangesToSend(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		time.Sleep(time.Until(likes.ClockEpoch()))
		r := feedtest.SQLite(t)
		r.Feed.Alone = true
		require.NoError(t, r.Feed.Record(t.Context()))
		stop := r.Go(func(ctx context.Context) { r.Feed.Run(ctx, []changes.Webhook{{Standby: true}}) })
		for user := range 2 {
			time.Sleep(50 * time.Second)
			_, gap := subscription(r)
			require.True(t, gap)
			r.Replay(like(user+1, 1))
		}
		time.Sleep(50 * time.Second)
		stop()
		sent, _ := subscription(r)
		require.Equal(t, []string{"2 like 1 request"}, lines(read(r, sent.String(), 10).Changes))
	})
}

func TestAWebhookGetsAGapAfterARestore(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		r := feedtest.SQLite(t)
		require.NoError(t, r.Feed.Remove(t.Context()))
		require.NoError(t, r.Feed.Record(t.Context()))
		r.Go(func(ctx context.Context) { r.Feed.Run(ctx, []changes.Webhook{{}}) }) // without a secret nothing is sent
		time.Sleep(time.Second)
		_, gap := subscription(r)
		require.True(t, gap)
	})
}

// subscription returns the saved state of the only webhook.
func subscription(r feedtest.Rig) (sent changes.Cursor, gap bool) {
	jobs, err := r.DB.ReadRows(r.T.Context(), outbox.All(tables.ChangeJobs), 10)
	require.NoError(r.T, err)
	var webhook struct {
		State struct {
			Sent changes.Cursor
			Gap  bool
		}
	}
	require.NoError(r.T, json.Unmarshal(jobs[len(jobs)-1].Data, &webhook))
	return webhook.State.Sent, webhook.State.Gap
}
