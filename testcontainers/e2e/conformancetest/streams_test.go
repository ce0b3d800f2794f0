package conformancetest

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/inprocess"
	"likectl/pkg/likectl/likesqlite"
)

// watch opens a post's stream of events, and returns a function that reads it until it has a count.
func watch(t *testing.T, c *http.Client, api, id string) (await func(likes int)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, api+"/v1/stream", strings.NewReader(`{"items":[{"item_type":"post","item_id":"`+id+`"}]}`))
	require.NoError(t, err)
	response, err := c.Do(request)
	require.NoError(t, err)
	t.Cleanup(func() { _ = response.Body.Close() })
	require.Equal(t, http.StatusOK, response.StatusCode)
	require.Equal(t, "text/event-stream", response.Header.Get("Content-Type"))
	events := bufio.NewReader(response.Body)
	return func(likes int) {
		for line := ""; !strings.Contains(line, fmt.Sprintf(`"likes":%d}`, likes)); {
			line, err = events.ReadString('\n')
			require.NoError(t, err)
		}
	}
}

type (
	opaque     struct{ http.ResponseWriter }
	unwrapping struct{ http.ResponseWriter }
	flushing   struct {
		http.ResponseWriter
		http.Flusher
	}
)

func (u unwrapping) Unwrap() http.ResponseWriter { return u.ResponseWriter }

func TestLiveCountsBehindMiddleware(t *testing.T) {
	t.Parallel()
	s := open(t, likesqlite.Folder(t.TempDir()), inprocess.Options{})
	unwraps := func(w http.ResponseWriter) http.ResponseWriter { return unwrapping{w} }
	for name, c := range map[string]struct {
		wrap                   func(http.ResponseWriter) http.ResponseWriter
		http2, events, sockets bool
	}{
		"unwraps": {wrap: unwraps, events: true, sockets: true},
		"http2":   {wrap: unwraps, events: true, http2: true},
		"flushes": {wrap: func(w http.ResponseWriter) http.ResponseWriter { f, _ := w.(http.Flusher); return flushing{w, f} }, events: true},
		"opaque":  {wrap: func(w http.ResponseWriter) http.ResponseWriter { return opaque{w} }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, handler := require.New(t), s.Handler("/", nil)
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler.ServeHTTP(c.wrap(w), r) }))
			if server.EnableHTTP2 = c.http2; c.http2 {
				server.StartTLS()
			} else {
				server.Start()
			}
			t.Cleanup(server.Close)
			if !c.http2 {
				socket, response, err := websocket.Dial(t.Context(), server.URL+"/v1/ws", nil) //nolint:bodyclose // Dial has closed it
				if r.Equal(c.sockets, err == nil, err); c.sockets {
					r.NoError(socket.CloseNow())
				} else {
					text, _ := bufio.NewReader(response.Body).ReadString(0)
					r.Contains(text, "Unwrap")
				}
			}
			if !c.events {
				_, text := fetch(r, http.MethodGet, server.URL+"/v1/stream?item_type=post&item_ids=1", "", "")
				r.Contains(text, "Unwrap")
				r.NotContains(text, "bug")
				return
			}
			await := watch(t, server.Client(), server.URL, name)
			await(0)
			r.NoError(errOf(s.Like(t.Context(), "ann", likectl.Item{Type: "post", ID: name})))
			await(1)
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			r.NoError(server.Config.Shutdown(ctx), "an open stream does not hold it up")
		})
	}
}
