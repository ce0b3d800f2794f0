package tier5_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// The home region's server is killed and its database cut off. TestFailover adds MirrorMaker, traffic and a third region.
func TestPromoteAfterTheLossOfHome(t *testing.T) {
	f := newFederation(t, 2, "{}")
	const liked, hidden = 7201, 7202
	home, other := f.regions[0], f.regions[1]
	promote := func(want int, flags ...string) string {
		code, out := f.try(t.Context(), other, append([]string{"regions", "promote", other.Name, "--execute"}, flags...)...)
		require.Equal(t, want, code, out)
		return out
	}
	f.expect(t, 0, home, "schema", "up")
	f.serve(t, home, home.file)
	home.apply(t, op(likes.Set, firstUser+50, liked))
	counts(t, 1, likes.Likes, liked, home)
	f.answers(t, http.StatusOK, http.MethodPut, home.server.URL+"/v1/items", hide(privateItem))
	f.expect(t, 0, other, "schema", "up")
	f.expect(t, 0, other, "regions", "join")
	f.serve(t, other, other.file)

	require.NoError(t, home.server.Kill())
	f.link.Down(t)
	other.apply(t, op(likes.Set, firstUser+51, liked))
	f.answers(t, http.StatusServiceUnavailable, http.MethodPut, other.server.URL+"/v1/items", hide(hidden))

	require.Contains(t, promote(2), "--lost")
	require.Contains(t, promote(0, "--lost"), "eu-west has replaced us-west")
	f.answers(t, http.StatusOK, http.MethodPut, other.server.URL+"/v1/items", hide(hidden))

	f.link.Up(t)
	require.NoError(t, home.server.Start(t.Context())) // its file still says that it is home
	counts(t, 2, likes.Likes, liked, other)
	for _, r := range f.regions {
		f.answers(t, http.StatusNotFound, http.MethodGet, r.count(hidden), "")
		f.answers(t, http.StatusNotFound, http.MethodGet, r.count(privateItem), "")
	}
}
