package cassandra

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
)

// Config holds the settings for connecting to a Cassandra keyspace.
type Config struct {
	// Addrs holds the addresses of some nodes, as HOST:PORT. All nodes must listen on the port of the first address.
	Addrs    []string
	Keyspace string
	// Datacenter is the only data centre that is queried. Replication is the replication factor for a new keyspace.
	Datacenter  string
	Replication int
	// Stripes is the number of partitions per item. It must never change.
	Stripes            int
	Username, Password string
	// TLS is nil for plain connections. Its ServerName may be "*.DOMAIN", for any host in a domain.
	TLS *tls.Config
	// RenewTLS, if set, supplies the authorities and the client certificate of TLS for each new connection.
	RenewTLS func() *tls.Config
	// Timeout bounds one statement.
	Timeout time.Duration
	// AllowUnsafe accepts nodes that acknowledge a write before it is on their disk.
	AllowUnsafe bool
	// SchemaUp is the command that error messages suggest for creating the keyspace.
	SchemaUp string
	Logger   *slog.Logger

	// anyNode turns off token-aware routing. It is set if the keyspace may have no replica in this data centre yet,
	// because the driver's routing panics on such a keyspace.
	anyNode bool
}

var (
	keyspaceName   = regexp.MustCompile(`^[a-z][a-z0-9_]{0,47}$`)
	datacenterName = regexp.MustCompile(`^[^'\\]+$`)
)

// CheckNames returns ErrInvalid unless both names are safe to use in CQL.
func CheckNames(keyspace, datacenter string) error {
	switch {
	case !keyspaceName.MatchString(keyspace):
		return likes.Errorf(likes.ErrInvalid, "keyspace %q: want up to 48 of a-z, 0-9 and _, beginning with a letter", keyspace)
	case !datacenterName.MatchString(datacenter):
		return likes.Errorf(likes.ErrInvalid, "data centre %q: want the name that `nodetool status` shows", datacenter)
	}
	return nil
}

// String names the keyspace, without credentials.
func (c Config) String() string {
	return fmt.Sprintf("cassandra %s/%s", strings.Join(c.Addrs, ","), c.Keyspace)
}

// clusterConfig returns the driver's configuration. The keyspace may be "".
func clusterConfig(c Config, keyspace string) (*gocql.ClusterConfig, error) {
	if err := CheckNames(c.Keyspace, c.Datacenter); err != nil {
		return nil, err
	}
	if len(c.Addrs) == 0 || c.Timeout <= 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "want the address of a node and a timeout")
	}

	cluster := gocql.NewCluster(c.Addrs...)
	if _, port, err := net.SplitHostPort(c.Addrs[0]); err == nil {
		cluster.Port, _ = strconv.Atoi(port) // the driver rejects an invalid port
	}
	cluster.Keyspace = keyspace
	cluster.Consistency = gocql.LocalQuorum
	cluster.ProtoVersion = 4
	cluster.Timeout = c.Timeout
	cluster.ConnectTimeout = c.Timeout
	cluster.ReconnectInterval = time.Second
	cluster.ReconnectionPolicy = &gocql.ConstantReconnectionPolicy{MaxRetries: 1}

	// Without this filter, the host selection policy would fall back to other data centres.
	cluster.HostFilter = gocql.DataCentreHostFilter(c.Datacenter)
	policy := gocql.DCAwareRoundRobinPolicy(c.Datacenter)
	if keyspace != "" && !c.anyNode {
		policy = ownKeyspace{gocql.TokenAwareHostPolicy(noHostIsRemote{policy}), keyspace}
	}
	cluster.PoolConfig.HostSelectionPolicy = policy

	// By default the driver waits 200 µs to coalesce writes. In an idle process that adds a millisecond to every round trip.
	cluster.WriteCoalesceWaitTime = 0
	cluster.Logger = slog.NewLogLogger(c.logger().Handler(), slog.LevelDebug)

	if c.Username != "" {
		cluster.Authenticator = gocql.PasswordAuthenticator{Username: c.Username, Password: c.Password}
	}
	if c.TLS != nil {
		cluster.HostDialer = tlsDialer{c}
	}
	return cluster, nil
}

// ownKeyspace hides other keyspaces from the token-aware policy. gocql 1.7 panics on a keyspace whose replicas are all
// in another data centre.
type ownKeyspace struct {
	gocql.HostSelectionPolicy
	name string
}

func (p ownKeyspace) KeyspaceChanged(e gocql.KeyspaceUpdateEvent) {
	if e.Keyspace == p.name {
		p.HostSelectionPolicy.KeyspaceChanged(e)
	}
}

// noHostIsRemote prevents a panic in gocql 1.7, which asks whether a nil host is local while its token ring is
// empty. That happens, for example, when the last node comes back with another address.
type noHostIsRemote struct{ gocql.HostSelectionPolicy }

func (p noHostIsRemote) IsLocal(h *gocql.HostInfo) bool {
	return h != nil && p.HostSelectionPolicy.IsLocal(h)
}

func (c Config) logger() *slog.Logger {
	if c.Logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	return c.Logger
}

// connect opens a session. It returns ErrInvalid for configuration errors.
func connect(c Config, keyspace string) (*gocql.Session, error) {
	cluster, err := clusterConfig(c, keyspace)
	if err != nil {
		return nil, err
	}
	return openSession(c, cluster)
}

func openSession(c Config, cluster *gocql.ClusterConfig) (*gocql.Session, error) {
	s, err := cluster.CreateSession()
	if err == nil {
		return s, nil
	}
	// The driver keeps only the text of the underlying error, so search that text.
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(err.Error(), w) })
	}
	switch {
	case has("was filtered"):
		return nil, likes.Errorf(likes.ErrInvalid, "%v: its nodes are not in data centre %q; set cassandra.datacenter to the name that `nodetool status` shows", c, c.Datacenter)
	case has("authenticat", "password"):
		return nil, likes.Errorf(likes.ErrInvalid, "%v: %w; check cassandra.username and cassandra.password (LIKECTL_CASSANDRA_PASSWORD)", c, err)
	case has("x509", "tls:"):
		return nil, likes.Errorf(likes.ErrInvalid, "%v: %w; check cassandra.tls, cassandra.ca_file, cassandra.server_name and cassandra.cert_file", c, err)
	}
	return nil, likes.Errorf(likes.ErrUnavailable, "connect to %v: %w", c, err)
}
