// Package baseline starts the Postgres and Redis servers for the benchmarks. It also implements common ways to count
// likes without likectl, for comparison.
package baseline

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/benchmarks/harness/runner"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// postgresSettings tune memory and WAL for the benchmark machine, and leave full durability on. Every system that is
// measured on Postgres uses them. Durability reads the effective settings for the report.
var postgresSettings = []string{"shared_buffers=1GB", "max_wal_size=8GB", "checkpoint_timeout=15min", "wal_compression=lz4"}

// Setting is a setting as reported by a server.
type Setting struct {
	Server string `json:"server"`
	Name   string `json:"name"`
	Value  string `json:"value"`
}

// Postgres is a server that runs with postgresSettings.
type Postgres struct {
	*containers.Postgres

	PID  int
	made int
}

// OpenPostgres starts a server.
func OpenPostgres(ctx context.Context) (*Postgres, error) {
	server, err := containers.OpenPostgres(ctx, postgresSettings...)
	if err != nil {
		return nil, err
	}
	return withPID(ctx, server)
}

// OpenSmallPostgres starts a server with 128 MB of buffers and 3,000 disk reads a second, the base rate of a common cloud volume.
func OpenSmallPostgres(ctx context.Context) (*Postgres, error) {
	settings := append(slices.Clone(postgresSettings), "shared_buffers=128MB")
	server, err := containers.OpenPostgresOnSlowDisk(ctx, 3000, settings...)
	if err != nil {
		return nil, err
	}
	return withPID(ctx, server)
}

// OpenPostgresOnModelDisk starts a server on a [containers.ModelDisk]. Its buffers stand for all of its memory.
func OpenPostgresOnModelDisk(ctx context.Context, megabytes int) (*Postgres, error) {
	settings := append(slices.Clone(postgresSettings), fmt.Sprintf("shared_buffers=%dMB", megabytes))
	server, err := containers.OpenPostgresOnModelDisk(ctx, settings...)
	if err != nil {
		return nil, err
	}
	return withPID(ctx, server)
}

func withPID(ctx context.Context, server *containers.Postgres) (*Postgres, error) {
	pid, err := server.ProcessID(ctx)
	if err != nil {
		return nil, errors.Join(err, server.Close()) //nolint:contextcheck // cleanup must run even if ctx is cancelled
	}
	return &Postgres{Postgres: server, PID: pid}, nil
}

// Do runs statements in a database, one by one.
func (d *Postgres) Do(ctx context.Context, name string, statements ...string) error {
	return d.On(ctx, name, func(conn *pgx.Conn) error {
		for _, statement := range statements {
			if _, err := conn.Exec(ctx, statement); err != nil {
				return err
			}
		}
		return nil
	})
}

// Durability returns the server's durability settings. It fails if fsync, synchronous_commit or full_page_writes is
// off, because that would give Postgres an unfair advantage over the other systems.
func (d *Postgres) Durability(ctx context.Context) (all []Setting, err error) {
	err = d.On(ctx, "postgres", func(conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, `select name, current_setting(name) from pg_settings where name in
		('server_version', 'fsync', 'synchronous_commit', 'full_page_writes', 'wal_sync_method', 'shared_buffers', 'max_wal_size') order by 1`)
		all, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (s Setting, err error) {
			s.Server = "Postgres"
			return s, row.Scan(&s.Name, &s.Value)
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	return all, requireSettings(all, "fsync", "on", "synchronous_commit", "on", "full_page_writes", "on")
}

// Fresh creates a database with the scheme's empty tables. It then runs a checkpoint to flush pages changed by earlier
// rounds.
func (d *Postgres) Fresh(ctx context.Context, s Scheme) (name string, err error) {
	d.made++
	name = fmt.Sprintf("peers_%d", d.made)
	if err := d.Do(ctx, "postgres", "create database "+name); err != nil {
		return "", err
	}
	if s.schema == "" {
		_, err = postgres.SchemaUp(ctx, d.DSN(name))
	} else {
		err = d.Do(ctx, name, s.schema)
	}
	if err == nil {
		err = d.Do(ctx, name, "checkpoint")
	}
	if err != nil {
		return "", errors.Join(fmt.Errorf("make the tables of %s: %w", s.name, err), d.drop(ctx, name))
	}
	return name, nil
}

func (d *Postgres) drop(ctx context.Context, name string) error {
	return d.Do(context.WithoutCancel(ctx), "postgres", "drop database "+name+" with (force)")
}

// On runs a function with a connection to a database.
func (d *Postgres) On(ctx context.Context, name string, do func(*pgx.Conn) error) error {
	conn, err := pgx.Connect(ctx, d.DSN(name))
	if err != nil {
		return err
	}
	return errors.Join(do(conn), conn.Close(context.WithoutCancel(ctx)))
}

// Log holds the server's WAL statistics.
type Log struct{ Bytes, Syncs int64 }

// ReadLog returns the server's WAL statistics. It first waits until the named database has no sessions, because the
// statistics may not include a session's fsyncs until that session ends.
func (d *Postgres) ReadLog(ctx context.Context, name string) (l Log, err error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	admin, err := pgx.Connect(ctx, d.DSN("postgres"))
	if err != nil {
		return l, err
	}
	defer func() { _ = admin.Close(ctx) }()
	for {
		var sessions int
		err := admin.QueryRow(ctx, `select (select count(*) from pg_stat_activity where datname = $1),
			pg_current_wal_lsn() - '0/0'::pg_lsn, (select wal_sync from pg_stat_wal)`, name).Scan(&sessions, &l.Bytes, &l.Syncs)
		if err != nil {
			return l, fmt.Errorf("read pg_stat_wal with %d sessions left: %w", sessions, err)
		}
		if sessions == 0 {
			return l, nil
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// Audit compares each item's stored count with the number of its edges. It reads both from the same snapshot.
func (d *Postgres) Audit(ctx context.Context, name string, s Scheme) (a runner.Account, err error) {
	query := fmt.Sprintf(`select coalesce(sum(e.n), 0)::bigint, coalesce(sum(c.n), 0)::bigint,
		count(*) filter (where e.n is distinct from c.n and coalesce(e.n, 0) <> coalesce(c.n, 0))
		from (%s) e full join (%s) c using (item)`, s.Edges, s.Counters)
	err = d.On(ctx, name, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, query).Scan(&a.Edges, &a.Counted, &a.Drifted)
	})
	return a, err
}

// Round creates a database, calls run to send likes to it, verifies the counts, and drops the database. The callback
// must close its sessions before it returns. It returns its measurements and the number of likes whose outcome is
// unknown.
func (d *Postgres) Round(ctx context.Context, s Scheme, run func(name string) (runner.Sample, int64, error)) (out runner.Sample, err error) {
	name, err := d.Fresh(ctx, s)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, d.drop(ctx, name)) }()
	before, err := d.ReadLog(ctx, name)
	if err != nil {
		return out, err
	}
	out, unsure, err := run(name)
	if err != nil {
		return out, err
	}
	return out, d.finish(ctx, name, s, before, &out, unsure)
}

// finish adds the WAL statistics to the sample. It then checks that the counts, the edges and the acknowledged likes
// agree.
func (d *Postgres) finish(ctx context.Context, name string, s Scheme, before Log, out *runner.Sample, unsure int64) error {
	after, err := d.ReadLog(ctx, name)
	if err != nil {
		return err
	}
	out.Syncs = float64(after.Syncs-before.Syncs) / float64(max(1, out.Done))
	out.WAL = float64(after.Bytes-before.Bytes) / float64(max(1, out.Done))
	a, err := d.Audit(ctx, name, s)
	if err != nil {
		return err
	}
	if s.drifts {
		out.Drifted, a.Drifted, a.Counted = a.Drifted, 0, a.Edges
	}
	return a.Settle(out.Done, unsure)
}

// requireSettings returns an error unless the settings have the required values. The variadic arguments alternate between the
// name of a setting and its required value.
func requireSettings(all []Setting, want ...string) error {
	var wrong []string
	for i := 0; i < len(want); i += 2 {
		found := ""
		for _, s := range all {
			if s.Name == want[i] {
				found = s.Value
			}
		}
		if found != want[i+1] {
			wrong = append(wrong, fmt.Sprintf("%s is %q, want %q", want[i], found, want[i+1]))
		}
	}
	if len(wrong) > 0 {
		return errors.New("a server is not as durable as the others: " + strings.Join(wrong, "; "))
	}
	return nil
}
