package containers

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

// Certificate is self-signed, and valid for servers on 127.0.0.1 and for the client CN=likectl.
type Certificate struct {
	// Cert and Key are PEM files.
	Cert, Key string

	cert, key []byte
}

// NewCertificate makes one for this test. With DNS names, it has those instead of the address.
func NewCertificate(tb testing.TB, names ...string) Certificate {
	tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(tb, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "likectl"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	if len(names) > 0 {
		template.DNSNames, template.IPAddresses = names, nil
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(tb, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(tb, err)
	dir := tb.TempDir()
	c := Certificate{
		Cert: filepath.Join(dir, "cert.pem"), cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		Key: filepath.Join(dir, "key.pem"), key: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}
	require.NoError(tb, os.WriteFile(c.Cert, c.cert, 0o600))
	require.NoError(tb, os.WriteFile(c.Key, c.key, 0o600))
	return c
}

// files puts the certificate into a container: /tmp/cert.pem, and with its key /tmp/both.pem.
func (c Certificate) files() testcontainers.ContainerCustomizer {
	return testcontainers.WithFiles(
		testcontainers.ContainerFile{Reader: bytes.NewReader(c.cert), ContainerFilePath: "/tmp/cert.pem", FileMode: 0o644},
		testcontainers.ContainerFile{Reader: bytes.NewReader(slices.Concat(c.key, c.cert)), ContainerFilePath: "/tmp/both.pem", FileMode: 0o644})
}

// handshake succeeds once a server at addr speaks TLS.
func (c Certificate) handshake(ctx context.Context, addr string) error {
	pair, err := tls.X509KeyPair(c.cert, c.key)
	if err != nil {
		return err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM(c.cert)
	if names := pair.Leaf.DNSNames; len(names) > 0 {
		config.ServerName = names[0]
	}
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return conn.Close()
}

// StartRedisTLS starts a server for this test alone that wants TLS with a client certificate.
func StartRedisTLS(tb testing.TB, c Certificate) *Container {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Container, error) {
		ports, err := porttest.Free(ctx, 1)
		if err != nil {
			return nil, err
		}
		return run(ctx, spec{
			image: redisImage, port: 6379, hostPorts: ports,
			options: []testcontainers.ContainerCustomizer{c.files(), testcontainers.WithCmd("redis-server", "--protected-mode", "no", "--save", "",
				"--port", "0", "--tls-port", "6379", "--tls-cert-file", "/tmp/cert.pem", "--tls-key-file", "/tmp/both.pem", "--tls-ca-cert-file", "/tmp/cert.pem")},
			ready: func(ctx context.Context) error { return c.handshake(ctx, "127.0.0.1:"+strconv.Itoa(ports[0])) },
		})
	})
}

// StartSentinel starts a Redis Sentinel with a password for this test alone. It monitors the
// server with that address on Docker's network under a name, and is its own quorum.
func StartSentinel(tb testing.TB, name, ip, password string) *Container {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Container, error) {
		ports, err := porttest.Free(ctx, 1)
		if err != nil {
			return nil, err
		}
		script := fmt.Sprintf(`printf 'port 6379\nrequirepass %s\nsentinel monitor %s %s 6379 1\n' >/tmp/s.conf; exec redis-server /tmp/s.conf --sentinel`, password, name, ip)
		return run(ctx, spec{
			image: redisImage, port: 6379, hostPorts: ports,
			options: []testcontainers.ContainerCustomizer{testcontainers.WithCmd("sh", "-c", script)},
			ready: func(ctx context.Context) error {
				if err := onRedis(ctx, ports[0], nil); !redis.HasErrorPrefix(err, "NOAUTH") {
					return err
				}
				return nil
			},
		})
	})
}

// StartKafkaWithACLs starts a broker for this test alone. At its Addr everything is allowed. At
// secured it wants TLS with a client certificate, whose user CN=likectl has no rights yet.
func StartKafkaWithACLs(tb testing.TB, c Certificate) (admin *Kafka, secured string) {
	tb.Helper()
	admin = start(tb, func(ctx context.Context) (*Kafka, error) {
		ports, err := porttest.Free(ctx, 2)
		if err != nil {
			return nil, err
		}
		addr := "127.0.0.1:" + strconv.Itoa(ports[0])
		secured = "127.0.0.1:" + strconv.Itoa(ports[1])
		container, err := run(ctx, spec{
			image: kafkaImage, port: 9092, hostPorts: ports,
			options: []testcontainers.ContainerCustomizer{c.files(), testcontainers.WithEnv(map[string]string{
				"KAFKA_NODE_ID":                          "1",
				"KAFKA_PROCESS_ROLES":                    "broker,controller",
				"KAFKA_LISTENERS":                        fmt.Sprintf("PLAINTEXT://:9092,BROKER://:9094,CONTROLLER://:9093,CLIENTS://:%d", ports[1]),
				"KAFKA_ADVERTISED_LISTENERS":             "PLAINTEXT://" + addr + ",BROKER://localhost:9094,CLIENTS://" + secured,
				"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP":   "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,BROKER:PLAINTEXT,CLIENTS:SSL",
				"KAFKA_INTER_BROKER_LISTENER_NAME":       "BROKER",
				"KAFKA_CONTROLLER_LISTENER_NAMES":        "CONTROLLER",
				"KAFKA_CONTROLLER_QUORUM_VOTERS":         "1@localhost:9093",
				"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
				"KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS":     "1",
				"KAFKA_AUTO_CREATE_TOPICS_ENABLE":        "false",
				"KAFKA_AUTHORIZER_CLASS_NAME":            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
				"KAFKA_SUPER_USERS":                      "User:ANONYMOUS",
				"KAFKA_SSL_CLIENT_AUTH":                  "required",
				"KAFKA_SSL_KEYSTORE_TYPE":                "PEM",
				"KAFKA_SSL_KEYSTORE_LOCATION":            "/tmp/both.pem",
				"KAFKA_SSL_TRUSTSTORE_TYPE":              "PEM",
				"KAFKA_SSL_TRUSTSTORE_LOCATION":          "/tmp/cert.pem",
			})},
			ready: func(ctx context.Context) error { return errors.Join(kafkaReady(ctx, addr), c.handshake(ctx, secured)) },
		})
		return &Kafka{Container: container}, err
	})
	return admin, secured
}
