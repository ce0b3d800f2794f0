package postgres

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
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

// earlyVacuumSQL returns the statements that make autovacuum visit the edges after 2 % of new rows, instead of 20 %. It leaves
// out tables that have a setting of their own.
const earlyVacuumSQL = `
select coalesce(string_agg(format('alter table %s set (autovacuum_vacuum_insert_scale_factor = 0.02)', oid::regclass), ';'), '')
from pg_class
where relkind = 'r' and oid = any(to_regclass('edges')::oid || array(select inhrelid from pg_inherits where inhparent = to_regclass('edges')))
and not exists (select from pg_options_to_table(reloptions) where option_name = 'autovacuum_vacuum_insert_scale_factor')`

// vacuumEdgesEarly keeps [Store.UserItems] cheap: until a vacuum has seen a row, reading its key costs a page of the table.
// The change blocks neither reads nor writes.
func vacuumEdgesEarly(ctx context.Context, tx transaction) error {
	var alter string
	if err := tx.QueryRow(ctx, earlyVacuumSQL).Scan(&alter); err != nil || alter == "" {
		return err
	}
	if err := interruptAutovacuum(ctx, tx, "edges"); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, alter)
	return err
}
