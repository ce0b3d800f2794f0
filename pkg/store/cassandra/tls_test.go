package cassandra

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/fileio"
	containers "likectl/testcontainers"
)

func TestANodeIsVerifiedByName(t *testing.T) {
	for _, c := range []struct {
		names      []string
		serverName string
		accepted   bool
	}{
		{nil, "", true}, // for its address
		{[]string{"b.db.test"}, "", true},
		{[]string{"*.db.test"}, "", true},
		{[]string{"c.db.test"}, "", false},
		{[]string{"c.db.test"}, "*.db.test", true},
		{[]string{"cluster.test"}, "cluster.test", true},
		{[]string{"c.otherdb.test"}, "*.db.test", false},
		{[]string{"c.d.db.test"}, "*.db.test", false},
		{[]string{"a.db.test"}, "cluster.test", false},
	} {
		files := containers.NewCertificate(t, c.names...)
		config, err := fileio.ClientTLS(files.Cert, files.Cert, files.Key)
		require.NoError(t, err)
		config.ServerName = c.serverName
		d, chain := tlsDialer{Config{Addrs: []string{"a.db.test:9042", "b.db.test:9042"}, TLS: config}}, []*x509.Certificate{config.Certificates[0].Leaf}
		require.Equal(t, c.accepted, d.verify(chain, net.IPv4(127, 0, 0, 1)) == nil, "%+v", c)
		d.TLS = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: c.serverName}
		require.ErrorContains(t, d.verify(chain, net.IPv4(127, 0, 0, 1)), "unknown authority")
	}
}
