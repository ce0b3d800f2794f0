package balancetest_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/support/fleet"
)

// TestWhatIsRepeated counts how often the load balancer sends a request whose
// connection breaks each time after it was read: once, unless it may be repeated.
func TestWhatIsRepeated(t *testing.T) {
	t.Parallel()
	var sent atomic.Int64
	var servers []*fleet.Server
	for range balancetest.Instances {
		s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/readyz" {
				sent.Add(1)
				_, _ = io.Copy(io.Discard, r.Body)
				panic(http.ErrAbortHandler) // net/http closes the connection
			}
		}))
		defer s.Close()
		servers = append(servers, &fleet.Server{URL: s.URL})
	}
	like, view := `{"item_id":"1","item_type":"post"}`, `{"item_id":"1","item_type":"post","event_id":"0192f6a1-7c3e-7def-8123-456789abcdef"}`
	many := `{"ops":[` + strings.Repeat(`{"user_id":"1","item_id":"1","item_type":"post","action":"like"},`, 100) + `]}`
	for name, repeats := range map[string]balancetest.Repeats{"repeat": balancetest.Repeat, "no repeat": balancetest.NoRepeat} {
		t.Run(name, func(t *testing.T) {
			b := balancetest.NewBalancer(t, repeats, servers)
			require.NoError(t, b.Up(t.Context(), balancetest.Instances))
			for _, c := range []struct {
				method, path, body string
				may                bool
			}{
				{http.MethodPost, "/v1/like", like, false},
				{http.MethodDelete, "/v1/like", like, false},
				{http.MethodPost, "/v1/save", like, false},
				{http.MethodPost, "/v1/view", like, false},
				{http.MethodPost, "/v1/view", view, true},
				{http.MethodPost, "/v1/views", like, false},
				{http.MethodPost, "/v1/views", view, true},
				{http.MethodPost, "/v1/share", like, false},
				{http.MethodPost, "/v1/share", view, true},
				{http.MethodPost, "/v1/likes:batch", many, false},
				{http.MethodPost, "/v1/counts", like, true},
				{http.MethodPost, "/v1/has_liked", like, true},
				{http.MethodPost, "/v1/like/", like, false},
				{http.MethodPost, "/v1/unknown", view, false},
				{http.MethodGet, "/v1/count?item_id=1&item_type=post", "", true},
				{http.MethodPut, "/v1/items", like, false},
			} {
				sent.Store(0)
				require.NoError(t, b.Up(t.Context(), balancetest.Instances))
				a := ask(t, c.method, b.URL+c.path, "", c.body)
				require.Equal(t, http.StatusBadGateway, a.Status, "%s %s", c.method, c.path)
				require.Contains(t, a.Body, `"error":"uncertain"`)
				want := int64(1)
				if c.may && repeats == balancetest.Repeat {
					want = 3
				}
				require.Equal(t, want, sent.Load(), "%s %s %s", c.method, c.path, c.body)
			}
		})
	}
}
