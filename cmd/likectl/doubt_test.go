package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/logtest"
)

func TestAnUnwatchedRestartKeepsWaitingWebhooks(t *testing.T) {
	t.Parallel()
	messages := new(logtest.Buffer)
	var down atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		_, _ = io.Copy(messages, r.Body)
	}))
	defer receiver.Close()
	pg := containers.StartPostgres(t)
	const settings = "ids: {users: text, items: text}\nchanges: {enabled: true, webhooks: [{url: %q, secret_file: hook}]}"
	s, _ := onPostgres(t, "", pg.DSN("postgres"), fmt.Sprintf(settings, receiver.URL))
	s.writeFile("hook", "whsec_"+strings.Repeat("a", 32))
	s.start()
	s.like("ann", "delivered")
	s.awaitLog(messages, `"delivered"`)
	down.Store(true)
	s.like("ann", "waiting")
	s.awaitLog(s.log, "a webhook failed")
	s.stop(os.Interrupt)

	pg.Kill(t)
	pg.Start(t)
	require.NoError(t, os.Remove(filepath.Join(s.dir, s.data, "feed-end.postgres.json")))
	s.start()
	s.awaitLog(s.log, "may have lost changes")
	require.Contains(t, s.run("changes"), `"waiting"`)
	s.stop(os.Interrupt) // skips the pause before the next retry
	down.Store(false)
	s.start()
	s.awaitLog(messages, `"gap":true`)
	require.Contains(t, messages.String(), `"waiting"`)
	require.Equal(t, 1, strings.Count(messages.String(), `"delivered"`))
}
