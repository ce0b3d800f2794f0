package changes_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/feedtest"
)

// receiver returns a webhook that accepts up to two changes at once, and a function that waits for an accepted message.
func receiver(t *testing.T) (changes.Webhook, func() message) {
	messages := make(chan message, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		m := message{header: req.Header}
		if err := json.NewDecoder(req.Body).Decode(&m); err != nil || len(m.Data.Changes) > 2 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		messages <- m
	}))
	t.Cleanup(server.Close)
	hook := changes.Webhook{URL: server.URL, SecretFile: filepath.Join(t.TempDir(), "secret"), MaxBatch: 100, Timeout: time.Minute}
	require.NoError(t, os.WriteFile(hook.SecretFile, []byte("whsec_"+strings.Repeat("a", 32)), 0o600))
	return hook, func() (m message) {
		select {
		case m = <-messages:
		case <-time.After(time.Minute):
			t.Fatal("no message")
		}
		return m
	}
}

// serve runs the feed as a new process would.
func serve(r feedtest.Rig, hooks ...changes.Webhook) (stop func()) {
	f := &changes.Feed{
		Databases: r.Feed.Databases, Registers: r.Feed.Registers, Instance: "test", Retention: time.Hour, Log: r.Feed.Log,
		Edges: r.DB, Catalog: r.DB, Types: r.Feed.Types, EndFile: r.Feed.EndFile, WitnessFile: r.Feed.WitnessFile, Worker: r.Feed.Worker,
	}
	return r.Go(func(ctx context.Context) { f.Run(ctx, hooks) })
}

func recording(t *testing.T) feedtest.Rig {
	r := feedtest.SQLite(t)
	require.NoError(t, r.Feed.Record(t.Context()))
	return r
}

// backUp returns a function that rolls the derived tables back to their present rows.
func backUp(r feedtest.Rig) (restore func()) {
	var edit outbox.Edit
	for _, table := range tables.Derived() {
		rows, err := r.DB.ReadRows(r.T.Context(), outbox.All(table), 100)
		require.NoError(r.T, err)
		edit.Delete, edit.Put = append(edit.Delete, outbox.All(table)), append(edit.Put, rows...)
	}
	return func() {
		_, err := r.DB.EditRows(r.T.Context(), edit)
		require.NoError(r.T, err)
	}
}

func TestABatchThatIsTooLargeIsDivided(t *testing.T) {
	t.Parallel()
	r := recording(t)
	hook, next := receiver(t)
	r.Replay(like(1, 1), like(2, 1), like(3, 1), like(4, 1))
	serve(r, hook)
	require.Equal(t, []string{"1 like 1 request", "2 like 1 request"}, lines(next().Data.Changes))
	require.Equal(t, []string{"3 like 1 request", "4 like 1 request"}, lines(next().Data.Changes))
}

func TestAMessageWithAGapHasANewID(t *testing.T) {
	t.Parallel()
	home, far, write := recording(t), recording(t), like(1, 1)
	key, err := home.DB.Tables().HashKey(t.Context())
	require.NoError(t, err)
	require.NoError(t, far.DB.Tables().Adopt(t.Context(), key))
	hook, next := receiver(t)
	home.Replay(write)
	serve(home, hook)
	first := next()

	standby := hook
	standby.Standby = true
	far.Replay(write)
	stop := serve(far, standby)
	_, err = far.Feed.Sync(t.Context())
	require.NoError(t, err)
	require.Eventually(t, func() bool { _, gap := subscription(far); return gap }, time.Minute, 10*time.Millisecond)
	stop()
	serve(far, hook)
	again := next()
	require.True(t, again.Data.Gap)
	require.Equal(t, first.Data.Changes, again.Data.Changes)
	require.NotEqual(t, first.header.Get("Webhook-Id"), again.header.Get("Webhook-Id"))
}

func TestChangeIDsDoNotRepeatAfterARestore(t *testing.T) {
	r, imported, seen := feedtest.SQLite(t), like(1, 1), map[string]bool{}
	for range 3 {
		require.NoError(t, r.Feed.Record(t.Context()))
		r.Replay(imported)
		seen[read(r, "", 10).Changes[0].ID] = true
		edges, err := r.DB.Tables().Scan(t.Context(), tables.Edges, nil, 10)
		require.NoError(t, err)
		require.NoError(t, r.DB.Tables().Write(t.Context(), tables.Batch{Table: tables.Edges, Delete: edges}))
		require.NoError(t, r.Feed.Remove(t.Context()))
	}
	require.Len(t, seen, 3)
}

func TestAGapAfterFilesAreRestored(t *testing.T) {
	t.Parallel()
	for _, files := range []string{"folder", "database"} {
		t.Run(files, func(t *testing.T) {
			t.Parallel()
			r := recording(t)
			r.Feed.EndFile = filepath.Join(t.TempDir(), "end")
			hook, next := receiver(t)
			deliver := func(user int) (gap bool) {
				r.Replay(like(user, 1))
				defer serve(r, hook)()
				for {
					m := next()
					if n := len(m.Data.Changes); m.Data.Gap || *m.Data.Changes[n-1].UserID == strconv.Itoa(user) {
						return m.Data.Gap
					}
				}
			}
			require.False(t, deliver(1))
			restore := backUp(r)
			end, _ := os.ReadFile(r.Feed.EndFile)
			require.False(t, deliver(2), "a restart")
			if restore(); files == "folder" {
				require.NoError(t, os.WriteFile(r.Feed.EndFile, end, 0o600))
			}
			require.True(t, deliver(3))
		})
	}
}

func TestAGapWhenTheSenderDiesWithThePrimary(t *testing.T) {
	t.Parallel()
	r := recording(t)
	db := &withEpoch{Database: r.DB}
	r.Feed.Databases[0] = db
	db.epoch.Store(1)
	hook, next := receiver(t)
	r.Replay(like(1, 1))
	stopSender := serve(r, hook)
	require.False(t, next().Data.Gap)
	stopSender()

	// A surviving instance finds all that it has seen, which says nothing of the sender's last messages.
	db.epoch.Store(2)
	const timelineRow = 4
	timeline, err := changes.LoadJob[int64](t.Context(), r.Feed, timelineRow)
	require.NoError(t, err)
	timeline.State = 2
	require.NoError(t, timeline.Save(t.Context(), outbox.Edit{}))
	r.Replay(like(2, 1))
	serve(r, hook)
	require.True(t, next().Data.Gap)
}
