package changes_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/feedtest"
)

type message struct {
	header http.Header
	body   []byte
	Data   struct {
		Changes []changes.Change
		Gap     bool
	}
}

func TestWebhooks(t *testing.T) {
	t.Parallel()
	messages, statuses := make(chan message, 1), make(chan int)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		messages <- message{header: req.Header, body: body}
		select {
		case status := <-statuses:
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(status)
		case <-t.Context().Done():
		}
	}))
	t.Cleanup(receiver.Close)
	secrets := []string{"whsec_" + strings.Repeat("a", 32), "whsec_" + strings.Repeat("b", 32), "whsec_" + strings.Repeat("c", 32)}
	next := func() (m message) {
		select {
		case m = <-messages:
		case <-time.After(time.Minute):
			t.Fatal("no message")
		}
		for i, secret := range secrets {
			verifier, err := standardwebhooks.NewWebhook(secret)
			require.NoError(t, err)
			require.Equal(t, i < 2, verifier.Verify(m.body, m.header) == nil)
		}
		require.NoError(t, json.Unmarshal(m.body, &m))
		return m
	}
	hook := changes.Webhook{URL: receiver.URL, SecretFile: filepath.Join(t.TempDir(), "secret"), MaxBatch: 2, Timeout: time.Minute}
	require.NoError(t, os.WriteFile(hook.SecretFile, []byte("whsec_c2hvcnQ="), 0o600))
	_, err := hook.Secrets()
	require.ErrorContains(t, err, "24 to 64 bytes")
	require.NoError(t, os.WriteFile(hook.SecretFile, []byte(secrets[0]+"\n"+secrets[1]), 0o600))

	r := feedtest.SQLite(t)
	require.NoError(t, r.Feed.Record(t.Context()))
	r.Replay(like(9, 1))
	read(r, "", 1) // a new webhook does not get the past
	r.Replay(like(1, 1))
	r.Go(func(ctx context.Context) { r.Feed.Run(ctx, []changes.Webhook{hook}) })
	first := next()
	require.Equal(t, []string{"1 like 1 request"}, lines(first.Data.Changes))

	// Likes and the feed go on while the receiver hangs.
	r.Replay(like(2, 1), like(3, 1), like(4, 1))
	require.NoError(t, r.DB.BeginErase(t.Context(), []likes.UserID{1}, 0))
	_, err = r.Feed.Sync(t.Context())
	require.NoError(t, err)
	_, lag := r.Feed.Lag()
	require.Positive(t, lag)
	statuses <- http.StatusFound
	again := next()
	require.Equal(t, first.header.Get("Webhook-Id"), again.header.Get("Webhook-Id"))
	require.Equal(t, []string{"nobody like 1 request"}, lines(again.Data.Changes))
	statuses <- http.StatusNoContent
	second := next()
	require.NotEqual(t, first.header.Get("Webhook-Id"), second.header.Get("Webhook-Id"))
	require.Equal(t, []string{"2 like 1 request", "3 like 1 request"}, lines(second.Data.Changes))
	require.False(t, second.Data.Gap)

	_, err = r.DB.EditRows(t.Context(), outbox.Edit{Delete: []outbox.Range{outbox.All(tables.ChangePages)}})
	require.NoError(t, err)
	statuses <- http.StatusOK
	require.True(t, next().Data.Gap)
	statuses <- http.StatusOK
	require.Eventually(t, func() bool { _, lag := r.Feed.Lag(); return lag == 0 }, time.Minute, 10*time.Millisecond)
}

func TestAGapInAnIdleFeedIsReportedOnce(t *testing.T) {
	var messages atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { messages.Add(1) }))
	t.Cleanup(receiver.Close)
	hook := changes.Webhook{URL: receiver.URL, SecretFile: filepath.Join(t.TempDir(), "secret"), MaxBatch: 2, Timeout: time.Minute}
	require.NoError(t, os.WriteFile(hook.SecretFile, []byte("whsec_"+strings.Repeat("a", 32)), 0o600))
	r := feedtest.SQLite(t)
	require.NoError(t, r.Feed.Remove(t.Context())) // as a restore does
	require.NoError(t, r.Feed.Record(t.Context()))
	r.Go(func(ctx context.Context) { r.Feed.Run(ctx, []changes.Webhook{hook}) })

	require.Eventually(t, func() bool { return messages.Load() > 0 }, time.Minute, 10*time.Millisecond)
	require.Eventually(t, func() bool { _, gap := subscription(r); return !gap || messages.Load() > 1 }, time.Minute, 10*time.Millisecond)
	require.EqualValues(t, 1, messages.Load())
}
