package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Inspector examines a server without opening a store, so it also works on
// servers that [Open] rejects. It is not safe for concurrent use.
type Inspector struct {
	conn  session
	place string
}

// Inspection describes a server's health and settings. Anything that the role
// may not read is reported as absent.
type Inspection struct {
	Version string
	// Schema is the error from the schema check, or nil.
	Schema error
	// Partitions is the number of edge partitions, or 1 if the table is unpartitioned.
	Partitions int
	Durability []Finding
	// ReadOnly means that the server is a standby or rejects writes by default.
	ReadOnly bool
	// Connections is the total number of connections that this role may have to this database. Others is how many of
	// them it cannot have now, because of the sessions of other roles and databases.
	Connections, Others int
	// Standbys is the value of synchronous_standby_names. Replicas is the number of connected replicas, and Synchronous
	// is how many of them are synchronous.
	Standbys              string
	Replicas, Synchronous int
	// Visible is the number of replicas whose sync state this role may read.
	Visible int
	// ReplicasHidden means that the role may not list replicas at all.
	ReplicasHidden bool
	// Archiving means that the WAL is archived, so that a backup can be rolled forward.
	Archiving  bool
	Autovacuum bool
	// Longest is how long the oldest transaction in this database has been open.
	Longest time.Duration
	// SnapshotAge is the number of transactions since the oldest snapshot. Unlike Longest, it includes replicas and
	// the sessions of all roles.
	SnapshotAge int64
	Tables      []TableHealth
	// UserHash is the hash of the nonexistent user 0. Comparing it shows whether two databases have the same hash key.
	// Erased is the number of finished erasures. Both fields are set only if Schema is nil.
	UserHash store.UserHash
	Erased   int64
	// Secret is the fingerprint of the instances' secret, or "" until the first instance has started.
	Secret string
	// MovingSlots means that a move of slots is unfinished, and MovingItems the same for items and text ids. Both
	// fields are set only if Schema is nil.
	MovingSlots, MovingItems bool
	// Pooled means that the connection goes through a pooler, which manages the
	// server's connection limit.
	Pooled bool
	// Service is "Neon" or "Aurora" on those hosted services, which replicate data in their storage layer. Otherwise it is "".
	Service string
	// NoTimeline means that the role may not read the timeline, so every restart counts as a failover.
	NoTimeline bool
	// The remaining fields are set only if Schema is nil. Grantees lists the roles that have privileges on likectl's
	// objects, except this role and the owner. Denied lists the privileges that this role lacks, such as "update on
	// edges". Namespace is the Postgres schema that holds the tables.
	Grantees, Denied []string
	Namespace        string
	// Revoke and Grant are the SQL that empties Grantees and Denied.
	Revoke, Grant string
	// Unbuilt names the missing and invalid indexes that `likectl schema up` can build, whether or not the configuration
	// needs them. Damaged describes those of the migrations, and Repair is the SQL that builds these again.
	Unbuilt, Damaged []string
	Repair           string
}

// TableHealth holds the statistics of one table.
type TableHealth struct {
	Name       string
	Live, Dead int64
	Bytes      int64
	// Vacuumed is the time of the last vacuum, or zero.
	Vacuumed time.Time
	// Autovacuum is false where it is switched off for this table.
	Autovacuum bool
	// Age is the age, in transactions, of the table's oldest unfrozen transaction id. At 2^31 the server stops
	// taking writes.
	Age int64
}

const (
	// limitsSQL combines the limits of the server, the role and the database. Each counts only its own sessions.
	limitsSQL = `
select min(allowed) as allowed, min(allowed - used) as free from (values
	(current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
		- coalesce(current_setting('reserved_connections', true)::int, 0), (select count(*) from sessions)),
	((select rolconnlimit from pg_roles where rolname = current_user), (select count(*) from sessions where same_role)),
	((select datconnlimit from pg_database where datname = current_database()), (select count(*) from sessions where same_database))
) limits (allowed, used)
where allowed >= 0`
	sessionsSQL = `
	select usename = current_user as same_role, datname = current_database() as same_database
	from pg_stat_activity
	where coalesce(backend_type, 'client backend') = 'client backend' and datname is not null`
	freeConnectionsSQL = "with sessions as (" + sessionsSQL + ")" + limitsSQL
	// connectionsSQL returns the lowest limit, and how much of it clients other than likectl use.
	connectionsSQL = "with sessions as (" + sessionsSQL + " and not (usename = current_user and datname = current_database()))" +
		"select allowed, allowed - free from (" + limitsSQL + ") lowest"

	serverSQL = `
select current_setting('server_version'),
	pg_is_in_recovery() or (select reset_val from pg_settings where name = 'default_transaction_read_only') = 'on',
	current_setting('synchronous_standby_names'),
	current_setting('archive_mode') <> 'off', current_setting('autovacuum') = 'on',
	coalesce((select extract(epoch from max(clock_timestamp() - xact_start)) from (
		select xact_start from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid() and ` + notVacuumSQL + `
		union all select prepared from pg_prepared_xacts where database = current_database()) t), 0)::float8`

	replicasSQL = "select count(*), count(*) filter (where sync_state in ('sync', 'quorum')), count(sync_state) from pg_stat_replication"

	stateOfStoreSQL = `
select user_hash_key, (select count(*) from erasures where finished_at is not null), coalesce(secret, ''),
	exists (table likectl_move), exists (select from likectl_slots where catalog_move <> 0)
from likectl_meta`

	// tablesSQL combines the statistics of a table's partitions into one row.
	tablesSQL = `
select coalesce(p.relname, c.relname), sum(coalesce(s.n_live_tup, 0))::bigint, sum(coalesce(s.n_dead_tup, 0))::bigint,
	sum(pg_total_relation_size(c.oid))::bigint, min(greatest(s.last_vacuum, s.last_autovacuum)),
	bool_and(not coalesce('autovacuum_enabled=false' = any(c.reloptions), false)), max(age(c.relfrozenxid))::bigint
from pg_class c left join pg_stat_user_tables s on s.relid = c.oid
left join pg_inherits i on i.inhrelid = c.oid left join pg_class p on p.oid = i.inhparent
where c.oid in (to_regclass('counters'), to_regclass('cache_dirty')) or c.oid in (` + edgeTablesSQL + `)
group by 1 order by 1`
)

// Inspect opens one connection to look at a server. Close the inspector when done
// with it.
func Inspect(ctx context.Context, c Config) (*Inspector, error) {
	config, err := poolConfig(c)
	if err != nil {
		return nil, err
	}
	requirePrimary(config.ConnConfig)
	i := &Inspector{place: place(config.ConnConfig)}
	settings := fmt.Sprintf("set local transaction_read_only = on; select set_config('statement_timeout', '%d', true)", c.StatementTimeout.Milliseconds())
	if i.conn, err = connect(ctx, config.ConnConfig, takePath(config.ConnConfig), settings); err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "open %s: %w", i.place, err)
	}
	return i, nil
}

// String names the database, without user and password.
func (i *Inspector) String() string { return i.place }

// Close closes the connection.
func (i *Inspector) Close(ctx context.Context) error { return i.conn.Close(ctx) }

// Now reads the server's clock.
func (i *Inspector) Now(ctx context.Context) (now time.Time, err error) {
	err = i.conn.Conn.QueryRow(ctx, "select clock_timestamp()").Scan(&now)
	return now, err
}

// CheckTopic returns ErrInvalid, as [Open] does, if the database has offsets only for other topics.
func (i *Inspector) CheckTopic(ctx context.Context, topic string) error {
	return checkTopic(ctx, i.conn, topic)
}

// Look runs the full inspection.
func (i *Inspector) Look(ctx context.Context) (*Inspection, error) {
	var found Inspection
	for _, step := range []func(context.Context, *Inspection) error{i.server, i.schema, i.tableHealth} {
		if err := step(ctx, &found); err != nil {
			return nil, fmt.Errorf("inspect %s: %w", i.place, err)
		}
	}
	return &found, nil
}

// server reads the server's state, replicas, oldest snapshot and durability settings.
func (i *Inspector) server(ctx context.Context, found *Inspection) error {
	var longest float64
	err := i.conn.QueryRow(ctx, serverSQL).Scan(&found.Version, &found.ReadOnly, &found.Standbys, &found.Archiving, &found.Autovacuum, &longest)
	if err != nil {
		return err
	}
	found.Longest = time.Duration(longest * float64(time.Second))

	if err := i.conn.QueryRow(ctx, connectionsSQL).Scan(&found.Connections, &found.Others); err != nil {
		return err
	}

	err = i.conn.QueryRow(ctx, replicasSQL).Scan(&found.Replicas, &found.Synchronous, &found.Visible)
	found.ReplicasHidden = forbidden(err)
	if err != nil && !found.ReplicasHidden {
		return err
	}

	var oldest oldestSnapshot
	if _, err := noRow(i.conn.QueryRow(ctx, oldestSnapshotSQL).Scan(oldest.columns()...)); err != nil {
		return err
	}
	found.SnapshotAge = oldest.transactions

	found.Durability, err = durability(ctx, i.conn)
	return err
}

// schema checks the schema and the role's access to it, and reads the store's state if both allow that.
func (i *Inspector) schema(ctx context.Context, found *Inspection) error {
	found.Schema = checkSchema(ctx, i.conn, "likectl schema up")
	if err := i.access(ctx, found); err != nil {
		return err
	}

	selectDenied := slices.ContainsFunc(found.Denied, func(p string) bool { return strings.HasPrefix(p, "select") })
	if found.Schema == nil && !selectDenied {
		var key store.UserHashKey
		err := i.conn.QueryRow(ctx, stateOfStoreSQL).Scan((*[16]byte)(&key), &found.Erased, &found.Secret, &found.MovingSlots, &found.MovingItems)
		if err != nil {
			return err
		}
		found.UserHash = key.Hash(0)
	}

	return i.conn.QueryRow(ctx, partitionsSQL).Scan(&found.Partitions)
}

// tableHealth reads each table's size and vacuum statistics.
func (i *Inspector) tableHealth(ctx context.Context, found *Inspection) error {
	rows, err := i.conn.Query(ctx, tablesSQL)
	if err != nil {
		return err
	}
	var t TableHealth
	var vacuumed *time.Time
	_, err = pgx.ForEachRow(rows, []any{&t.Name, &t.Live, &t.Dead, &t.Bytes, &vacuumed, &t.Autovacuum, &t.Age}, func() error {
		t.Vacuumed = time.Time{}
		if vacuumed != nil {
			t.Vacuumed = *vacuumed
		}
		found.Tables = append(found.Tables, t)
		return nil
	})
	return err
}

// access detects a pooler or a hosted service, and inspects the privileges of the roles.
func (i *Inspector) access(ctx context.Context, found *Inspection) (err error) {
	if found.Pooled, err = pooled(ctx, i.conn.PgConn()); err != nil {
		return err
	}
	server, err := identify(ctx, i.conn.PgConn())
	if err != nil {
		return err
	}
	found.NoTimeline = server.timeline == 0
	if err := i.conn.QueryRow(ctx, "select "+serviceSQL).Scan(&found.Service); err != nil {
		return err
	}
	if found.Schema != nil {
		if applied, err := appliedSteps(ctx, i.conn); err == nil {
			found.Schema = cmp.Or(refuseClashes(ctx, i.conn, pendingSteps(applied)), found.Schema)
		}
		return nil
	}
	if err := i.grants(ctx, found); err != nil {
		return err
	}
	return i.indexes(ctx, found)
}
