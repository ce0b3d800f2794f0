package containers_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

// TestEdge: HAProxy and nginx reach a server of this process on loopback, and have their address again after a kill.
func TestEdge(t *testing.T) {
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "you asked for "+r.URL.Path)
	}))
	defer upstream.Close()
	behind := upstream.Listener.Addr()
	for name, start := range map[string]func(t *testing.T) *containers.Container{
		"haproxy": func(t *testing.T) *containers.Container {
			return containers.StartHAProxy(t, func(addr string) string {
				return fmt.Sprintf("defaults\n mode http\n timeout connect 1s\n timeout client 5s\n timeout server 5s\n"+
					"listen edge\n bind %s\n server one %s\n", addr, behind)
			})
		},
		"nginx": func(t *testing.T) *containers.Container {
			return containers.StartNginx(t, func(addr string) string {
				return fmt.Sprintf("events {}\nhttp { server { listen %s; location / { proxy_pass http://%s; } } }\n", addr, behind)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			edge := start(t)
			require.Equal(t, "you asked for /a", get(t, edge.Addr(), "/a"))
			edge.Kill(t)
			_, err := net.Dial("tcp", edge.Addr())
			require.ErrorContains(t, err, "refused")
			edge.Start(t)
			require.Equal(t, "you asked for /b", get(t, edge.Addr(), "/b"))
		})
	}
}

func get(t *testing.T, addr, path string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, nil)
	require.NoError(t, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s", text)
	http.DefaultClient.CloseIdleConnections()
	return string(text)
}
