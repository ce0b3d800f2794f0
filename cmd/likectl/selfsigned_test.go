package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

func TestARedisWithASelfSignedCertificate(t *testing.T) {
	t.Parallel()
	pki := containers.NewCertificate(t)
	const settings = "embedded: true\nredis:\n  url: rediss://%s\n  timeout: 5s\n  cert_file: %q\n  key_file: %q\n"
	file := fmt.Sprintf(settings, containers.StartRedisTLS(t, pki).Addr(), pki.Cert, pki.Key)
	s := newService(t, 2)
	s.writeFile("walk.yaml", file)
	_, err := s.beginDirect("serve", "--listen", s.api, "--admin-listen", s.admin)()
	require.ErrorContains(t, err, "redis.tls_skip_verify")

	file += "  tls_skip_verify: true\n"
	s.restartWith(file)
	s.like("1", "1")
	s.awaitLikes("1", 1)

	s.writeFile("walk.yaml", file+"  ca_file: "+pki.Cert)
	require.Contains(t, s.fails(2, "config", "validate"), "exclude each other")
}
