package containers

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/testcontainers/testcontainers-go"

	"likectl/pkg/store"
	"likectl/testcontainers/support/porttest"
)

const postgresData = "/var/lib/postgresql/data"

var postgresImage = cmp.Or(os.Getenv("LIKECTL_TEST_POSTGRES"), "postgres:15")

// Postgres is a real Postgres server that keeps its promises: fsync, synchronous_commit and full_page_writes are on.
type Postgres struct {
	*Container

	mu        sync.Mutex
	templates map[string]bool
	databases atomic.Int64
}

// StartPostgres starts a server for this test alone, always on disk.
// Settings are "name=value" as in postgresql.conf and win over ours.
func StartPostgres(tb testing.TB, settings ...string) *Postgres {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Postgres, error) { return openPostgres(ctx, settings) })
}

// SharedPostgres returns the package's server. It cannot be cut off, since it is on the machine's own network.
func SharedPostgres(tb testing.TB) *Postgres {
	tb.Helper()
	return share(tb, sharedPostgres("postgres"))
}

// SecondPostgres returns another server of the package, for tests that need two.
func SecondPostgres(tb testing.TB) *Postgres {
	tb.Helper()
	return share(tb, sharedPostgres("second-postgres"))
}

func sharedPostgres(name string) kind[*Postgres] {
	open := func(ctx context.Context) (*Postgres, error) { return openHostPostgres(ctx, nil) }
	return kind[*Postgres]{name, open, adoptPostgres}
}

func openHostPostgres(ctx context.Context, settings []string) (*Postgres, error) {
	ports, err := porttest.Free(ctx, 1)
	if err != nil {
		return nil, err
	}
	c, err := run(ctx, spec{
		image: postgresImage, hostPorts: ports, onHost: true, data: postgresData, ready: postgresReady(ports[0]),
		options: []testcontainers.ContainerCustomizer{
			testcontainers.WithCmd(postgresCommand(append([]string{"listen_addresses=127.0.0.1"}, settings...))...),
			testcontainers.WithEnv(map[string]string{
				"POSTGRES_PASSWORD": "likectl", "PGPORT": strconv.Itoa(ports[0]),
				// Tests open thousands of connections, and SCRAM makes each login slow on purpose.
				"POSTGRES_HOST_AUTH_METHOD": "md5", "POSTGRES_INITDB_ARGS": "--auth-host=md5",
			}),
		},
	})
	return &Postgres{Container: c, templates: make(map[string]bool)}, err
}

func adoptPostgres(ctx context.Context, c *Container) (*Postgres, error) {
	c.ready = postgresReady(c.ports[0])
	p := &Postgres{Container: c, templates: make(map[string]bool)}
	return p, onPostgres(ctx, p.DSN("postgres"), func(conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, `
			SELECT format('DROP DATABASE %I WITH (FORCE)', datname) FROM pg_database WHERE datname !~ '^(postgres|template[01])$'
			UNION ALL SELECT format('DROP ROLE %I', rolname) FROM pg_roles WHERE rolname !~ '^(postgres$|pg_)' ORDER BY 1`)
		statements, err := pgx.CollectRows(rows, pgx.RowTo[string])
		for _, statement := range statements {
			if _, err := conn.Exec(ctx, statement); err != nil {
				return err
			}
		}
		return err
	})
}

func postgresReady(port int) func(context.Context) error {
	return func(ctx context.Context) error {
		return onPostgres(ctx, postgresDSN(port, "postgres"), func(conn *pgx.Conn) error { return conn.Ping(ctx) })
	}
}

func openPostgres(ctx context.Context, settings []string) (*Postgres, error) {
	ports, err := porttest.Free(ctx, 1)
	if err != nil {
		return nil, err
	}
	p := &Postgres{templates: make(map[string]bool)}
	command := postgresCommand(settings)
	// The entrypoint's temporary server listens on a socket only, so an answer over TCP is the real server's.
	p.Container, err = run(ctx, spec{
		image: postgresImage, port: 5432, hostPorts: ports,
		options: []testcontainers.ContainerCustomizer{
			testcontainers.WithEnv(map[string]string{"POSTGRES_PASSWORD": "likectl"}),
			testcontainers.WithCmd(command...),
		},
		ready: postgresReady(ports[0]),
	})
	if err != nil {
		return nil, err
	}
	return p, nil
}

// postgresCommand is the server with our settings and then the test's.
func postgresCommand(settings []string) []string {
	all := append([]string{
		"fsync=on", "synchronous_commit=on", "full_page_writes=on", "max_connections=400",
		"track_wal_io_timing=on", // fills WALStats.SyncTime; costs two clock readings per fsync
	}, settings...)
	command := make([]string, 0, 1+2*len(all))
	command = append(command, "postgres")
	for _, s := range all {
		command = append(command, "-c", s)
	}
	return command
}

func postgresDSN(port int, database string) string {
	return fmt.Sprintf("postgres://postgres:likectl@127.0.0.1:%d/%s?sslmode=disable", port, database)
}

// onPostgres calls f with a temporary connection.
func onPostgres(ctx context.Context, dsn string, f func(*pgx.Conn) error) error {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	return f(conn)
}

// DSN returns the connection string of a database on this server as the superuser; "postgres" always exists.
func (p *Postgres) DSN(database string) string {
	return "postgres://postgres:likectl@" + p.Addr() + "/" + database + "?sslmode=disable"
}

// Database creates an empty database for this test, drops it afterwards, and returns its DSN.
func (p *Postgres) Database(tb testing.TB) string {
	tb.Helper()
	return p.cloneDatabase(tb, "template1")
}

// CopyDatabase restores a dump of one of this server's databases into a new Database, and returns the copy's DSN.
func (p *Postgres) CopyDatabase(tb testing.TB, dsn string) string {
	tb.Helper()
	const script = `pg_dump -U postgres --no-owner "$0" | psql -U postgres -v ON_ERROR_STOP=1 "$1"`
	copied := p.Database(tb)
	out, err := p.Exec(tb.Context(), "bash", "-o", "pipefail", "-c", script, DatabaseName(dsn), DatabaseName(copied))
	require.NoError(tb, err, out)
	return copied
}

// DatabaseName returns the name of the database in a DSN from this package.
func DatabaseName(dsn string) string {
	name, _, _ := strings.Cut(path.Base(dsn), "?")
	return name
}

// MigratedDatabase is Database with a schema: the first call with this template name makes a template database and calls
// migrate on it (which must close its connections), every call clones it. A clone takes about 50 ms.
func (p *Postgres) MigratedDatabase(tb testing.TB, template string, migrate func(ctx context.Context, dsn string) ([]store.Migration, error)) string {
	tb.Helper()
	p.mu.Lock()
	defer p.mu.Unlock() // also held while cloning: Postgres refuses to clone a template that is in use
	if !p.templates[template] {
		p.exec(tb, "CREATE DATABASE "+pgx.Identifier{template}.Sanitize())
		_, err := migrate(tb.Context(), p.DSN(template))
		require.NoError(tb, err, "migrate the template database")
		p.templates[template] = true
	}
	return p.cloneDatabase(tb, template)
}

func (p *Postgres) cloneDatabase(tb testing.TB, template string) string {
	tb.Helper()
	name := fmt.Sprintf("test_%d", p.databases.Add(1))
	p.exec(tb, fmt.Sprintf("CREATE DATABASE %s TEMPLATE %s", name, pgx.Identifier{template}.Sanitize()))
	tb.Cleanup(func() { p.exec(tb, "DROP DATABASE "+name+" WITH (FORCE)") })
	return p.DSN(name)
}

func (p *Postgres) exec(tb testing.TB, statement string) {
	tb.Helper()
	call(tb, statement, func(ctx context.Context) error {
		return onPostgres(ctx, p.DSN("postgres"), func(conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, statement)
			return err
		})
	})
}

// WALStats counts what the server has written to its log since it was created.
type WALStats struct {
	Records  int64         // log records
	Bytes    int64         // bytes of log
	Syncs    int64         // fsyncs of the log: what durability costs
	SyncTime time.Duration // time spent in them
}

// WALStats reads pg_stat_wal. A session publishes its numbers when it ends, or at most once a second while it works, so
// close the sessions that are to be measured and poll.
func (p *Postgres) WALStats(tb testing.TB) WALStats {
	tb.Helper()
	var s WALStats
	call(tb, "read pg_stat_wal", func(ctx context.Context) error {
		return onPostgres(ctx, p.DSN("postgres"), func(conn *pgx.Conn) error {
			var milliseconds float64
			err := conn.QueryRow(ctx, "SELECT wal_records, wal_bytes::bigint, wal_sync, wal_sync_time FROM pg_stat_wal").
				Scan(&s.Records, &s.Bytes, &s.Syncs, &milliseconds)
			s.SyncTime = time.Duration(milliseconds * float64(time.Millisecond))
			return err
		})
	})
	return s
}
