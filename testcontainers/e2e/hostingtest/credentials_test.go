package hostingtest

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

func TestARenewedPasswordFileIsRead(t *testing.T) {
	t.Parallel()
	s, file := onPostgres(t, 1), filepath.Join(t.TempDir(), "pgpass")
	role := fmt.Sprint("renewed", time.Now().UnixNano())
	s.sql("create role " + role + " superuser login")
	setPassword := func(password string) {
		s.sql("alter role " + role + " password '" + password + "'")
		require.NoError(t, os.WriteFile(file, []byte("*:*:*:*:"+password+"\n"), 0o600))
	}
	reconnect := func() {
		s.postgres.Down(t)
		s.postgres.Up(t)
	}
	setPassword("first")
	s.set("PGPASSFILE="+file, "PGPASSWORD=")
	server := s.serve("--dsn", "postgres://"+role+"@"+s.postgres.Addr()+s.dsn[strings.LastIndex(s.dsn, "/"):])

	setPassword("second")
	reconnect()
	s.like(server.URL, 1)

	require.NoError(t, os.Remove(file)) // as in the middle of a renewal
	reconnect()
	s.like(server.URL, 2)
}

// doorman completes TLS handshakes and hangs up, so that its client keeps connecting.
type doorman struct {
	own      *atomic.Pointer[tls.Certificate]
	postgres bool
	// matched is the last certificate that a client has both trusted and presented.
	matched atomic.Pointer[tls.Certificate]
}

func (d *doorman) listen(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go d.greet(conn)
		}
	}()
	return l.Addr().String()
}

func (d *doorman) greet(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	if d.postgres { // agree to its SSLRequest
		_, _ = io.CopyN(io.Discard, conn, 8)
		_, _ = io.WriteString(conn, "S")
	}
	own := d.own.Load()
	secure := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{*own}, ClientAuth: tls.RequireAnyClientCert})
	err := secure.Handshake()
	if err == nil && secure.ConnectionState().PeerCertificates[0].Equal(own.Leaf) {
		d.matched.Store(own)
	}
}

// Kafka has a test in its store, because a log that has never opened reads its files at each attempt anyway.
func TestRenewedCertificatesAreRead(t *testing.T) {
	t.Parallel()
	files := containers.NewCertificate(t)
	var current atomic.Pointer[tls.Certificate]
	renew := func() {
		next := containers.NewCertificate(t)
		pair, err := tls.LoadX509KeyPair(next.Cert, next.Key)
		require.NoError(t, err)
		require.NoError(t, os.Rename(next.Cert, files.Cert))
		require.NoError(t, os.Rename(next.Key, files.Key))
		current.Store(&pair)
	}
	renew()
	backends := map[string]*doorman{"POSTGRES": {own: &current, postgres: true}, "REDIS": {own: &current}, "CASSANDRA": {own: &current}}
	s := newSite(t, "LIKECTL_TIER=4", "LIKECTL_REDIS_TIMEOUT=5s", "LIKECTL_KAFKA_ADDRS="+(&doorman{own: &current}).listen(t),
		fmt.Sprintf("LIKECTL_POSTGRES_DSN=postgres://u@%s/d?sslmode=verify-full&sslrootcert=%s&sslcert=%[2]s&sslkey=%s", backends["POSTGRES"].listen(t), files.Cert, files.Key))
	for _, name := range []string{"REDIS", "CASSANDRA"} {
		for _, setting := range []string{"ADDRS=" + backends[name].listen(t), "TLS=true", "CA_FILE=" + files.Cert, "CERT_FILE=" + files.Cert, "KEY_FILE=" + files.Key} {
			s.set("LIKECTL_" + name + "_" + setting)
		}
	}
	server := s.likectl.NewServer(t, "--roles", "api")
	require.NoError(t, server.Launch())
	s.until("^200 ", server.URL+"/healthz", "")
	renew()
	for name, backend := range backends {
		require.Eventually(t, func() bool { return backend.matched.Load() == current.Load() }, time.Minute, 50*time.Millisecond, name)
	}
}
