package containers

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const pgbouncerImage, pgbouncerFile = "likectl/pgbouncer:1", "/etc/pgbouncer/pgbouncer.ini"

// PgBouncer is a pooler in transaction mode in front of every database of one server.
type PgBouncer struct{ *Container }

// StartPgBouncer starts a pooler for this test alone that keeps at most size sessions per
// database of the server at upstream. With 1, every client gets the session that the one
// before has left. Further lines of configuration override the usual ones.
func StartPgBouncer(tb testing.TB, upstream string, size int, lines ...string) PgBouncer {
	tb.Helper()
	return PgBouncer{startEdge(tb, pgbouncerImage, pgbouncerFile, pgbouncerConfig(upstream, size, lines...))}
}

// OpenPgBouncer is [StartPgBouncer] for a program.
func OpenPgBouncer(ctx context.Context, upstream string, size int) (PgBouncer, error) {
	c, err := openEdge(ctx, pgbouncerImage, pgbouncerFile, pgbouncerConfig(upstream, size))
	return PgBouncer{c}, err
}

func pgbouncerConfig(upstream string, size int, lines ...string) func(addr string) string {
	return func(addr string) string {
		host, port, _ := net.SplitHostPort(upstream)
		_, listen, _ := net.SplitHostPort(addr)
		return fmt.Sprintf(`[databases]
* = host=%s port=%s user=postgres password=likectl
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = %d
max_client_conn = 500
server_login_retry = 0.1
%s
`, host, port, listen, size, strings.Join(lines, "\n"))
	}
}

// Through returns the DSN of the same database through the pooler.
func (p PgBouncer) Through(tb testing.TB, dsn string) string {
	tb.Helper()
	u, err := url.Parse(dsn)
	require.NoError(tb, err)
	u.Host = p.Addr()
	return u.String()
}
