package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"

	"likectl/pkg/base/fileio"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

// Config holds the connection and topic settings.
type Config struct {
	// Addrs are some of the brokers, as HOST:PORT.
	Addrs []string
	// Topic is the topic's name. Partitions is a power of two up to 4096; see [shard.CheckTopic].
	Topic      string
	Partitions int
	// Create makes Open create the topic if it is missing, using Replication, MinISR and Retention. A [Late]
	// refuses a topic that is weaker than MinISR.
	Create      bool
	Replication int
	MinISR      int
	Retention   time.Duration

	// Username and Password are the SASL credentials. An empty Username disables
	// SASL.
	Username, Password string
	Mechanism          Mechanism
	// TLS enables TLS. CAFile is a CA bundle to use instead of the system's. CertFile and KeyFile are a client
	// certificate and its key. All three are paths of PEM files.
	TLS                       bool
	CAFile, CertFile, KeyFile string
	// Compression is the codec for appended records. Records in any codec can be read.
	Compression Compression
	// Timeout is the time limit of one append. MaxFetch is the size limit of one fetch, in bytes.
	Timeout  time.Duration
	MaxFetch int
	Logger   *slog.Logger

	// Identity, if set, returns the store that [Log.Writers] will report for the appended records, or "" if it is unknown.
	Identity func() string
	// Admit, if set, must accept the open topic before a [Late] uses it.
	Admit func(context.Context, WrittenTopic) error
}

// Mechanism is a SASL mechanism.
type Mechanism string

// The SASL mechanisms. Plain sends the password in clear text, so it requires
// TLS.
const (
	SCRAM512 Mechanism = "scram-sha-512" // the default
	SCRAM256 Mechanism = "scram-sha-256"
	Plain    Mechanism = "plain"
)

// Compression is a codec for record batches.
type Compression string

// The supported codecs. The package comment gives their cost.
const (
	None Compression = "none" // the default
	LZ4  Compression = "lz4"
)

// Check validates the configuration without connecting.
func (c *Config) Check() error {
	_, login := loginOf(c)
	_, files := c.dialer()
	return cmp.Or(c.check(), login, files)
}

func (c *Config) check() error {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	for _, a := range c.Addrs {
		if _, _, err := net.SplitHostPort(a); err != nil {
			return likes.Errorf(likes.ErrInvalid, "kafka address %q: want HOST:PORT", a)
		}
	}
	switch {
	case len(c.Addrs) == 0:
		return likes.Errorf(likes.ErrInvalid, "kafka has no address")
	case c.Topic == "" || len(c.Topic) > 249 || strings.Trim(c.Topic, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") != "":
		return likes.Errorf(likes.ErrInvalid, "kafka topic %q: want 1 to 249 letters, digits, dots, _ and -", c.Topic)
	case c.Create && (c.Replication < 1 || c.MinISR < 1 || c.MinISR > c.Replication):
		return likes.Errorf(likes.ErrInvalid, "%d replicas of topic %s, of which %d must have a record: want at least 1, and no more than there are", c.Replication, c.Topic, c.MinISR)
	case c.Create && c.Retention < time.Minute:
		return likes.Errorf(likes.ErrInvalid, "retention of topic %s is %v, want at least 1m", c.Topic, c.Retention)
	case c.Compression != "" && c.Compression != None && c.Compression != LZ4:
		return likes.Errorf(likes.ErrInvalid, "compression %q of kafka: want %s or %s", c.Compression, None, LZ4)
	case c.Timeout <= 0:
		return likes.Errorf(likes.ErrInvalid, "timeout of kafka is %v, want more than 0", c.Timeout)
	case c.MaxFetch < 1<<10:
		return likes.Errorf(likes.ErrInvalid, "a read from kafka of %d bytes, want at least 1024", c.MaxFetch)
	}
	return shard.CheckTopic(c.Partitions)
}

func loginOf(c *Config) (sasl.Mechanism, error) {
	if c.Username == "" {
		return nil, nil //nolint:nilnil // a nil mechanism disables SASL
	}
	var hash scram.Algorithm
	switch c.Mechanism {
	case Plain:
		if !c.TLS {
			return nil, likes.Errorf(likes.ErrInvalid, "login to kafka as %q by %s without TLS would send the password in clear text", c.Username, Plain)
		}
		return plain.Mechanism{Username: c.Username, Password: c.Password}, nil
	case SCRAM256:
		hash = scram.SHA256
	case SCRAM512, "":
		hash = scram.SHA512
	default:
		return nil, likes.Errorf(likes.ErrInvalid, "login to kafka by %q: want %s, %s or %s", c.Mechanism, SCRAM512, SCRAM256, Plain)
	}
	m, err := scram.Mechanism(hash, c.Username, c.Password)
	if err != nil {
		return nil, likes.Errorf(likes.ErrInvalid, "login to kafka as %q: %w", c.Username, err)
	}
	return m, nil
}

// dialer returns the function that connects to a broker by TLS, or nil for the driver's plain one. The driver's own TLS
// would never read renewed files.
func (c *Config) dialer() (func(ctx context.Context, network, addr string) (net.Conn, error), error) {
	if !c.TLS {
		return nil, nil
	}
	current, err := fileio.RenewingTLS(c.CAFile, c.CertFile, c.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("kafka.%w", err)
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		config := current()
		config.ServerName, _, _ = net.SplitHostPort(addr)
		return tls.Client(conn, config), nil
	}, nil
}

// String names the topic and the brokers, without user and password.
func (c *Config) String() string {
	return fmt.Sprintf("topic %s of kafka %s", c.Topic, strings.Join(c.Addrs, ","))
}
