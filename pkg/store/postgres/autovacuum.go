package postgres

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/store/sqlstore/tables"
)

// vacuumedSQL lists the tables in $1, or their partitions, on which autovacuum is working. Its workers are recognized
// by having no role, because an ordinary role cannot see their backend_type.
const vacuumedSQL = `
select coalesce(string_agg(relation::regclass::text, ', '), ''), current_setting('lock_timeout'),
	(select setting::bigint from pg_settings where name = 'deadlock_timeout')
from pg_locks join pg_stat_activity using (pid)
where usesysid is null and datname = current_database() and mode = 'ShareUpdateExclusiveLock' and granted
and coalesce(pg_partition_root(relation), relation::regclass) in (select to_regclass(name) from unnest($1::text[]) as name)`

// sqlWords matches identifiers. It also matches each comment as a whole, so that the words in it are skipped.
var sqlWords = regexp.MustCompile(`--.*|\w+`)

// transaction is a session with an open transaction.
type transaction interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// interruptAutovacuum cancels autovacuum on those of likectl's tables that sql names. Call it before taking any lock
// that blocks writes.
//
// Postgres cancels autovacuum only for a lock request that has waited for deadlock_timeout. A request that blocks
// writes must not wait that long, so this function first takes a lock that conflicts with a vacuum but not with writes.
func interruptAutovacuum(ctx context.Context, tx transaction, sql string) error {
	names := slices.DeleteFunc(sqlWords.FindAllString(sql, -1), func(word string) bool {
		return !slices.ContainsFunc(steps(), func(s step) bool { return slices.Contains(s.tables, word) })
	})
	var vacuumed, lockTimeout string
	var deadlockMillis int64
	if err := tx.QueryRow(ctx, vacuumedSQL, names).Scan(&vacuumed, &lockTimeout, &deadlockMillis); err != nil || vacuumed == "" {
		return err
	}
	_, err := tx.Exec(ctx, fmt.Sprintf("set local lock_timeout = %d; lock table %s in share update exclusive mode; set local lock_timeout = '%s'",
		deadlockMillis+2000, vacuumed, lockTimeout))
	return err
}

// vacuumSettingsSQL returns the statements that give tables likectl's settings for vacuum, and the names of those tables. It
// leaves alone what the operator has set.
//
//   - Until a vacuum has seen a row of edges, reading its key in [Store.UserItems] costs a page of the table.
//   - Pruning tally_events passes all its dead index entries every minute.
//   - A vacuum that truncates a table cancels a backup on a replica, even with hot_standby_feedback. $1 names the
//     tables of a backup.
const vacuumSettingsSQL = `
select coalesce(string_agg(format('alter table %s set (%s = %s)', oid::regclass, setting, value), ';'), ''),
	coalesce(string_agg(distinct name, ', '), '')
from (values
	('edges', 'autovacuum_vacuum_insert_scale_factor', '0.02'),
	('tally_events', 'autovacuum_vacuum_scale_factor', '0.02')
	union all select unnest($1::text[]), 'vacuum_truncate', 'false') as wanted (name, setting, value)
join pg_class on relkind = 'r' and oid = any(to_regclass(name)::oid || array(select inhrelid from pg_inherits where inhparent = to_regclass(name)))
where not exists (select from pg_options_to_table(reloptions) where option_name = setting)`

func backedUpTables() []string {
	return tables.Map(tables.All(), func(t *tables.Table) string { return t.Name })
}

// tuneVacuum applies vacuumSettingsSQL, which blocks neither reads nor writes. The settings are optional, so it skips them
// if a table is locked, as by a vacuum against wraparound; see [UntunedTables].
func tuneVacuum(ctx context.Context, tx transaction) error {
	var alter, names string
	if err := tx.QueryRow(ctx, vacuumSettingsSQL, backedUpTables()).Scan(&alter, &names); err != nil || alter == "" {
		return err
	}
	if _, err := tx.Exec(ctx, "savepoint tuning"); err != nil {
		return err
	}

	err := interruptAutovacuum(ctx, tx, names)
	if err == nil {
		_, err = tx.Exec(ctx, alter)
	}
	if pgErr, ok := rolledBack(err); ok && pgErr.Code == "55P03" { // lock_not_available
		_, err = tx.Exec(ctx, "rollback to tuning")
	}
	return err
}

// UntunedTables names the tables that lack a setting for vacuum which [SchemaUp] would make. It returns "" if there are none.
func UntunedTables(ctx context.Context, dsn string) (names string, err error) {
	err = withSchema(ctx, dsn, func(on session) error {
		return on.QueryRow(ctx, vacuumSettingsSQL, backedUpTables()).Scan(new(string), &names)
	})
	return names, err
}
