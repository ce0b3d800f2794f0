package kafka

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

func TestTheDialerReadsRenewedCertificates(t *testing.T) {
	files, renewed := containers.NewCertificate(t), containers.NewCertificate(t)
	server := containers.StartRedisTLS(t, renewed) // it starts faster than a broker, and the dialer knows no protocol
	dial, err := (&Config{TLS: true, CAFile: files.Cert, CertFile: files.Cert, KeyFile: files.Key}).dialer()
	require.NoError(t, err)
	ping := func() error {
		conn, err := dial(t.Context(), "tcp", server.Addr())
		require.NoError(t, err)
		defer func() { _ = conn.Close() }()
		if _, err := conn.Write([]byte("PING\r\n")); err != nil {
			return err
		}
		_, err = conn.Read(make([]byte, 1))
		return err
	}
	require.ErrorContains(t, ping(), "x509")
	require.NoError(t, os.Rename(renewed.Cert, files.Cert))
	require.NoError(t, os.Rename(renewed.Key, files.Key))
	require.NoError(t, ping())
	require.NoError(t, os.Truncate(files.Key, 0))
	require.NoError(t, ping(), "a half-written renewal keeps the last certificate")
}
