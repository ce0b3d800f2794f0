package postgres

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"likectl/pkg/store"
	"likectl/pkg/store/postgres/internal/connstring"
)

// Config holds the connection settings and limits. None of the limits can be disabled.
type Config struct {
	// DSN is a connection string in URL or key=value form. Missing settings come from PGHOST and libpq's other
	// environment variables. The search_path parameter selects the schema that holds the tables. The host may be a
	// connection pooler in any pooling mode.
	//
	// The DSN may list several hosts: a primary and its replicas. Each connection goes to the first host that accepts
	// writes, so the store finds a promoted replica without a restart. Unresponsive hosts are tried last.
	DSN string
	// MaxConns is the maximum size of the pool, and must be at least 1. Each write queue (lane) uses one connection.
	MaxConns int
	// Writers is the number of connections reserved for commits: one per lane, and less than MaxConns. It keeps a
	// flood of reads from blocking writes.
	Writers int
	// StatementTimeout is the server's statement_timeout, at least 1 ms. The client gives up a second later. Audits
	// and repairs have [auditTimeout] instead.
	StatementTimeout time.Duration
	// Cached means that a cache is in front of the database. Every write transaction then lists its changes in the
	// [store.DirtyLog]. All processes that write to the database must use the same value.
	Cached bool
	// FollowCached enables Cached if any process has written to the database with Cached set. It is for CLI commands,
	// whose configuration may omit the cache.
	FollowCached bool
	// AllowUnsafe lets Open succeed even if the server can lose acknowledged writes (see [Store.CheckDurability]).
	AllowUnsafe bool
	// Late lets Open succeed while the database is down. The startup checks then run on first use, and calls return
	// ErrUnavailable until the checks pass. Late cannot be combined with FollowCached, which must query the database to
	// choose the statements to prepare.
	Late bool
	// Passive keeps Open from writing to the database. It is for callers that only run checks. Without it, the first
	// connection after each server start stores the server's identity in likectl_meta.
	Passive bool
	// Accept, if not nil, lets the caller verify that all its databases hash user ids with the same key. Before the
	// database is first used, Accept is called with the hash of user id 1. If it returns an error, the database is
	// rejected.
	Accept func(store.UserHash) error
	// Readmit, if not nil, is called after each restart, failover or restore, once the database has passed the
	// startup checks again. Until both succeed, the database counts as down.
	Readmit Readmit
	// Topic, if set, is the Kafka topic that the caller uses. Open returns ErrInvalid if the database has offsets for
	// other topics but none for this one.
	Topic string
	// Writer is the name under which this store writes. During a migration between tiers, the database accepts writes
	// only from the names that the migration allows ([store.MigrationRegistry]). A store without a name is never rejected.
	Writer string
	// SchemaUp is the command that errors suggest for a missing or old schema. The default is `likectl schema up`.
	SchemaUp string
	// Logger gets warnings; nil discards them.
	Logger *slog.Logger

	// server, if not nil, is dialed in place of every host of the DSN.
	server net.Addr
}

const (
	// grace is how long the client keeps waiting after the server's statement timeout. The server should time out
	// first, because its error proves that nothing was applied.
	grace = time.Second
	// connectTimeout limits a dial if the DSN has no connect_timeout. With
	// several hosts, the shorter hostTimeout applies, so that a dead host does
	// not delay the rest.
	connectTimeout, hostTimeout = 5 * time.Second, time.Second
	// maxIdleTime is how long the pool keeps a connection that it does not need.
	maxIdleTime = 5 * time.Minute
	// driverConnectTimeout is pgx's default.
	driverConnectTimeout = 2 * time.Minute
)

// clientTimeout is how long the client waits for a statement.
func (c Config) clientTimeout() time.Duration { return c.StatementTimeout + grace }

// Check validates the configuration without connecting.
func (c Config) Check() error {
	_, err := poolConfig(c)
	return err
}

// poolConfig returns the driver's configuration, or an error that names what is wrong.
func poolConfig(c Config) (*pgxpool.Config, error) {
	switch {
	case c.DSN == "":
		return nil, fmt.Errorf("postgres: the connection string is empty, want postgres://user@host/database")
	case c.MaxConns < 1:
		return nil, fmt.Errorf("postgres: %d connections at most, want 1 or more", c.MaxConns)
	case c.Writers < 0 || c.Writers >= c.MaxConns:
		return nil, fmt.Errorf("postgres: %d of %d connections for writes, want at least one left for reads", c.Writers, c.MaxConns)
	case c.Late && c.FollowCached:
		return nil, fmt.Errorf("postgres: Late and FollowCached exclude each other")
	case c.StatementTimeout < time.Millisecond:
		return nil, fmt.Errorf("postgres: a statement timeout of %v, want 1ms or more", c.StatementTimeout)
	}
	p, err := connstring.Parse(c.DSN, pgxpool.ParseConfig)
	if err != nil {
		return nil, fmt.Errorf("postgres: %w", err)
	}
	p.MaxConns = int32(min(c.MaxConns, 1<<15)) //nolint:gosec // min limits the value
	p.MinConns = min(p.MinConns, p.MaxConns)
	p.PingTimeout = c.clientTimeout()
	if p.MaxConnLifetimeJitter == 0 { // connections that were opened together must not expire together
		p.MaxConnLifetimeJitter = p.MaxConnLifetime / 4
	}
	if !strings.Contains(c.DSN, "pool_max_conn_idle_time") {
		p.MaxConnIdleTime = maxIdleTime
	}
	if params := p.ConnConfig.RuntimeParams; params["application_name"] == "" && c.Writer != "" {
		params["application_name"] = "likectl tier " + c.Writer
	}
	dial(p.ConnConfig)
	if c.server != nil {
		p.ConnConfig.DialFunc = dialOnly(c.server, p.ConnConfig.DialFunc)
	}
	return p, nil
}

// dial sets the connect timeout. It also sets application_name, unless the DSN or PGAPPNAME provides one.
func dial(c *pgx.ConnConfig) {
	if c.DefaultQueryExecMode == pgx.QueryExecModeCacheStatement {
		c.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe // poolers cannot keep named statements; see settings.go
	}
	if c.RuntimeParams["application_name"] == "" {
		c.RuntimeParams["application_name"] = "likectl"
	}
	if c.ConnectTimeout == 0 || c.ConnectTimeout == driverConnectTimeout {
		c.ConnectTimeout = connectTimeout
		if hosts(c) > 1 {
			c.ConnectTimeout = hostTimeout
		}
	}
}

// requirePrimary configures c to choose a host that accepts writes. It does nothing if c has only one host or sets
// target_session_attrs.
func requirePrimary(c *pgx.ConnConfig) {
	if hosts(c) > 1 && c.ValidateConnect == nil {
		c.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
}

// place returns the name of the database for use in messages. It omits the user and the password.
func place(c *pgx.ConnConfig) string {
	return fmt.Sprintf("postgres %s/%s", strings.Join(addresses(c), ","), c.Database)
}

// addresses returns a connection string's distinct hosts and ports. With sslmode=prefer the driver lists each address twice.
func addresses(c *pgx.ConnConfig) []string {
	all := []string{address(c.Host, c.Port)}
	for _, f := range c.Fallbacks {
		if a := address(f.Host, f.Port); !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

func address(host string, port uint16) string { return fmt.Sprintf("%s:%d", host, port) }

func hosts(c *pgx.ConnConfig) int { return len(addresses(c)) }
