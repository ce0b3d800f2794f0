package server

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"likectl/pkg/access/auth"
)

// hangUp sends a request and closes its side of the connection in the same packet. It returns the response's status.
func (c caller) hangUp(method, path, body string) int {
	c.t.Helper()
	token, err := c.s.tokens.MintText(c.user, auth.User, time.Hour)
	require.NoError(c.t, err)
	dialed, err := new(net.Dialer).DialContext(c.t.Context(), "tcp", c.s.Addr())
	require.NoError(c.t, err)
	conn, _ := dialed.(*net.TCPConn)
	defer func() { _ = conn.Close() }()

	raw, err := conn.SyscallConn()
	require.NoError(c.t, err)
	require.NoError(c.t, raw.Control(func(fd uintptr) {
		require.NoError(c.t, unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1))
	}))
	_, err = fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: likes\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
		method, path, token, len(body), body)
	require.NoError(c.t, err)
	require.NoError(c.t, conn.CloseWrite())

	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(c.t, err)
	require.NoError(c.t, response.Body.Close())
	return response.StatusCode
}

func TestAWriteWhoseClientHasGoneIsNotApplied(t *testing.T) {
	for _, setup := range []string{"1", "2", "3", "4"} {
		t.Run(setup, func(t *testing.T) {
			t.Parallel()
			ann := caller{t, serveText(t, setup, withVotes)[0], "ann"}
			ann.write("POST", "/v1/save", post("a"))
			ann.write("POST", "/v1/like", post("a", `"counter":"up"`))

			require.Equal(t, 503, ann.hangUp("POST", "/v1/like", post("a")))
			require.Equal(t, 503, ann.hangUp("DELETE", "/v1/save", post("a")))
			require.Equal(t, 503, ann.hangUp("POST", "/v1/like", post("a", `"counter":"down"`)))
			require.Equal(t, 200, ann.hangUp("POST", "/v1/view", post("a")), "a view has no order to lose")

			const counts = "/v1/count?item_type=post&item_id=a&counter_types=likes,saves,up,down,views"
			ann.until(`{"likes":0,"views":1,"saves":1,"up":1,"down":0}`, "GET", counts, "")

			metrics := httptest.NewRecorder()
			ann.s.metrics.Handler().ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/metrics", nil))
			require.Contains(t, metrics.Body.String(), `_count{kind="write",route="POST /v1/like",status="499"} 2`, "a hang-up is no error of the server")
		})
	}
}
