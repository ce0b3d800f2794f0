package containers

import (
	"context"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

const (
	haproxyImage = "haproxy:2.6"
	nginxImage   = "nginx:1.22"
)

// StartHAProxy starts HAProxy for this test alone. config returns a configuration (haproxy.cfg) that listens on the address
// it is given, which is the server's Addr. It runs on the machine's own network, so that it reaches servers on loopback;
// [Container.Cut] is not possible there.
func StartHAProxy(tb testing.TB, config func(addr string) string) *Container {
	tb.Helper()
	return startEdge(tb, haproxyImage, "/usr/local/etc/haproxy/haproxy.cfg", config)
}

// StartNginx does the same for nginx and its nginx.conf.
func StartNginx(tb testing.TB, config func(addr string) string) *Container {
	tb.Helper()
	return startEdge(tb, nginxImage, "/etc/nginx/nginx.conf", config)
}

func startEdge(tb testing.TB, image, path string, config func(addr string) string) *Container {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Container, error) { return openEdge(ctx, image, path, config) })
}

func openEdge(ctx context.Context, image, path string, config func(addr string) string) (*Container, error) {
	ports, err := porttest.Free(ctx, 1)
	if err != nil {
		return nil, err
	}
	addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[0]))
	return run(ctx, spec{
		image: image, hostPorts: ports, onHost: true,
		options: []testcontainers.ContainerCustomizer{testcontainers.WithFiles(testcontainers.ContainerFile{
			Reader: strings.NewReader(config(addr)), ContainerFilePath: path, FileMode: 0o644,
		})},
		ready: func(ctx context.Context) error {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			if err == nil {
				err = conn.Close()
			}
			return err
		},
	})
}
