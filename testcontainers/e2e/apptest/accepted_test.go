package apptest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	"likectl/pkg/likectl/likectltest"
	"likectl/testcontainers/suites/tiertest"
)

func TestTheTokenOfAnAcceptedWriteGoesOnlyWithItsUsersReads(t *testing.T) {
	s := likectltest.Start(t, likectltest.Options{Binary: tiertest.Build(t)})
	target, err := url.Parse(s.URL)
	require.NoError(t, err)
	var sent atomic.Bool
	outage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Like-Min-Version") != "" {
			sent.Store(true)
		}
		if r.URL.Path != "/v1/like" {
			httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
			return
		}
		w.Header().Set("Like-Version", "late")
		w.WriteHeader(http.StatusAccepted)
		_, _ = io.WriteString(w, `{"status":"accepted","user_liked":true}`)
	}))
	defer outage.Close()
	c, err := likectl.Dial(t.Context(), outage.URL, likectl.Options{Secret: s.Secret})
	require.NoError(t, err)
	defer c.Close()

	_, err = c.Like(t.Context(), "ann", post)
	require.NoError(t, err)
	for _, viewer := range []string{"ann", "bob", ""} {
		_, err := c.Reactions(t.Context(), viewer, []likectl.Item{post})
		require.NoError(t, err)
		require.Equal(t, viewer == "ann", sent.Swap(false), viewer)
	}
}
