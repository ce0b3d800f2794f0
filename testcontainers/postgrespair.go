package containers

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

// PostgresPair is a primary and a standby that streams from it, in a container each: every fault is possible on either.
// The primary waits for the standby at every commit (synchronous_standby_names), so a promotion loses nothing that was
// acknowledged; a primary that comes back after its standby was promoted waits for ever.
type PostgresPair struct {
	Primary, Standby *Postgres
}

// standbyScript copies the primary, unless that was done before a restart, and runs the copy. $1 is the primary's address.
const standbyScript = `set -eu
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  until pg_basebackup -h "$1" -U postgres -D "$PGDATA" -R -X stream -c fast; do rm -rf "$PGDATA"/*; sleep 0.2; done
  chown -R postgres:postgres "$PGDATA"; chmod 700 "$PGDATA"
fi
mkdir -p /var/run/postgresql; chown postgres:postgres /var/run/postgresql
shift; exec setpriv --reuid=postgres --regid=postgres --init-groups "$@"`

// StartPostgresPair starts a pair for this test alone; settings are as in [StartPostgres], for both.
func StartPostgresPair(tb testing.TB, settings ...string) *PostgresPair {
	tb.Helper()
	p := &PostgresPair{Primary: StartPostgres(tb, settings...)}
	call(tb, "let the standby in", func(ctx context.Context) error {
		_, err := p.Primary.Exec(ctx, "bash", "-c", `echo "host replication all all scram-sha-256" >>"$PGDATA/pg_hba.conf"`)
		return err
	})
	p.Primary.exec(tb, "SELECT pg_reload_conf()")
	p.Standby = start(tb, func(ctx context.Context) (*Postgres, error) { return openStandby(ctx, p.Primary, settings) })
	p.makeSynchronous(tb)
	return p
}

func (p *PostgresPair) makeSynchronous(tb testing.TB) {
	tb.Helper()
	p.Primary.exec(tb, "ALTER SYSTEM SET synchronous_standby_names = '*'")
	p.Primary.exec(tb, "SELECT pg_reload_conf()")
	p.awaitStandby(tb)
}

// StartPrimary starts a stopped primary again, and returns when it can commit.
func (p *PostgresPair) StartPrimary(tb testing.TB) {
	tb.Helper()
	p.Primary.Start(tb)
	p.awaitStandby(tb)
}

func (p *PostgresPair) awaitStandby(tb testing.TB) {
	tb.Helper()
	call(tb, "wait until the standby is synchronous", func(ctx context.Context) error {
		return onPostgres(ctx, p.Primary.DSN("postgres"), func(primary *pgx.Conn) error {
			return onPostgres(ctx, p.Standby.DSN("postgres"), func(standby *pgx.Conn) error {
				return poll(ctx, func(ctx context.Context) error { return checkSynchronous(ctx, primary, standby) })
			})
		})
	})
}

// checkSynchronous also wakes a standby that is not connected, which may otherwise sleep for 5 s.
func checkSynchronous(ctx context.Context, primary, standby *pgx.Conn) error {
	var n int
	err := primary.QueryRow(ctx, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'").Scan(&n)
	if err != nil || n == 1 {
		return err
	}
	_, err = standby.Exec(ctx, "SELECT pg_reload_conf()")
	return errors.Join(errors.New("no synchronous standby"), err)
}

func openStandby(ctx context.Context, primary *Postgres, settings []string) (*Postgres, error) {
	ip, err := primary.IP(ctx)
	if err != nil {
		return nil, err
	}
	ports, err := porttest.Free(ctx, 1)
	if err != nil {
		return nil, err
	}
	p := &Postgres{templates: make(map[string]bool)}
	p.Container, err = run(ctx, spec{
		image: postgresImage, port: 5432, hostPorts: ports,
		options: []testcontainers.ContainerCustomizer{
			testcontainers.WithEnv(map[string]string{"PGPASSWORD": "likectl"}),
			testcontainers.WithEntrypoint(append([]string{"bash", "-c", standbyScript, "standby", ip}, postgresCommand(settings)...)...),
		},
		ready: postgresReady(ports[0]),
	})
	return p, err
}

// DSN names both servers, the first primary first.
func (p *PostgresPair) DSN(database string) string {
	return fmt.Sprintf("postgres://postgres:likectl@%s,%s/%s?sslmode=disable", p.Primary.Addr(), p.Standby.Addr(), database)
}

// Promote makes the standby a primary, on a new timeline, and returns when it takes writes. The other one is not stopped.
func (p *PostgresPair) Promote(tb testing.TB) {
	tb.Helper()
	call(tb, "promote the standby", func(ctx context.Context) error {
		return onPostgres(ctx, p.Standby.DSN("postgres"), func(conn *pgx.Conn) error {
			var done bool
			err := conn.QueryRow(ctx, "SELECT pg_promote(true, 30)").Scan(&done)
			if err == nil && !done {
				err = errors.New("it was not done within 30 s")
			}
			return err
		})
	})
}
