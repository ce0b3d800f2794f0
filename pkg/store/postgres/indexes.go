package postgres

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/base/retry"
)

// index is an index that no migration creates, because a migration would block writes while it is built. Each
// partition of the table gets its own, named after the partition and the suffix.
type index struct {
	table, suffix, columns string
	// included are the columns that the index has besides its key. An index of that name without any is outdated.
	included string
}

var (
	// edgesByFortnight has each item's likers in the order of time. It begins with the fortnight, so that new likes all go to a
	// small part of it, which stays in memory. If it began with the item, a like would take up to twice the disk operations.
	edgesByFortnight = index{table: "edges", suffix: "_by_fortnight", columns: "(" + likedFortnightSQL + ", counter, item_type, item_id, liked_at, user_id) where " + inFortnightsSQL}

	// edgesByUser replaces edges_by_user of the first migration, which has the counter before the item. With its included
	// columns, a user's feeds, lists and totals need no rows, each of which lies on another page.
	edgesByUser = index{table: "edges", suffix: "_by_user_item", columns: "(user_id, item_type, item_id desc, counter)", included: "liked, liked_at"}

	// The counts keep their primary keys, in whose order audits and copies walk them. Only the first like of an
	// item writes the second index. With "+ 0", every query matches just one of the two, whatever the statistics.
	countsByItem = []index{
		{table: "counters", suffix: "_by_item", columns: "((item_id + 0), (item_type + 0))"},
		{table: "edge_counts", suffix: "_by_item", columns: "((item_id + 0), (item_type + 0))"},
	}

	// itemIndexes are the indexes that reads by item need. They do not need the included columns.
	itemIndexes = append(slices.Clone(countsByItem), index{table: edgesByUser.table, suffix: edgesByUser.suffix})

	// laterIndexes are the indexes that every store should have.
	laterIndexes = append(slices.Clone(countsByItem), edgesByUser, edgesByFortnight,
		index{table: "items", suffix: "_restricted", columns: "(item_type, item_id) where " + itemIsRestricted},
		index{table: "items", suffix: "_not_live", columns: "(item_type, item_id) where state <> 1"})
)

const (
	// rowLikedSQL is the column liked, for reads by item. It names a column that edgesByUser lacks, because a plan that is made
	// for a small table would otherwise scan all of that index, and be kept while the table grows.
	rowLikedSQL = "coalesce(liked, clock > 0)"

	dropOldIndexSQL = "drop index if exists edges_by_user"

	// noTimeoutsSQL lifts the timeouts of the role, the database and the server. It takes whether that ends with the transaction.
	noTimeoutsSQL = `select count(set_config(name, '0', %t)) from pg_settings
where name in ('statement_timeout', 'lock_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout');`
)

// liftTimeouts lets a concurrent build take as long as it needs. The build runs outside a transaction, so it needs
// settings for the session, which must not be left behind a pooler.
func liftTimeouts(ctx context.Context, conn *pgconn.PgConn) error {
	behindPooler, err := pooled(ctx, conn)
	if err != nil || behindPooler {
		return err
	}
	return conn.Exec(ctx, fmt.Sprintf(noTimeoutsSQL, false)).Close()
}

// tablesSQL lists the table, or its partitions. It takes the condition on each one's indexes i and their names x.relname.
func (x index) tablesSQL(quantifier, condition string) string {
	return fmt.Sprintf(`
select c.relnamespace::regnamespace::text, c.relname::text from pg_class c
where c.relkind = 'r' and c.oid = any(to_regclass('%[1]s')::oid || array(select inhrelid from pg_inherits where inhparent = to_regclass('%[1]s')))
and %[2]s (select from pg_index i join pg_class x on x.oid = i.indexrelid where i.indrelid = c.oid and %[3]s)`, x.table, quantifier, condition)
}

// missingSQL lists the tables that lack a valid and current index.
func (x index) missingSQL() string {
	condition := "i.indisvalid and x.relname = c.relname || '" + x.suffix + "'"
	if x.included != "" {
		condition += " and i.indnatts > i.indnkeyatts"
	}
	return x.tablesSQL("not exists", condition)
}

// replacedSQL lists the tables on which an interrupted build has replaced the index, and not dropped the old one.
func (x index) replacedSQL() string {
	return x.tablesSQL("exists", "x.relname = c.relname || '"+x.suffix+"_replaced'")
}

// indexedSQL selects whether all the indexes are complete.
func indexedSQL(all ...index) string {
	sql := "select true"
	for _, x := range all {
		sql += " and not exists (" + x.missingSQL() + ")"
	}
	return sql
}

// build creates the index where it is missing or outdated. Outside a transaction it does not block writes. Inside one it
// would, so it then indexes only tables without pages.
func (x index) build(ctx context.Context, on session) (made bool, err error) {
	if _, err := x.onTables(ctx, on, x.replacedSQL(), x.dropReplacedSQL); err != nil {
		return false, err
	}
	return x.onTables(ctx, on, x.missingSQL(), x.buildSQL)
}

// onTables runs statements on each table that a query lists, and reports whether there was any.
func (x index) onTables(ctx context.Context, on session, query string, statements func(how, schema, table string) []string) (bool, error) {
	how := "concurrently"
	if on.PgConn().TxStatus() != 'I' {
		query, how = "select * from ("+query+" offset 0) m where pg_relation_size(relnamespace || '.' || relname) = 0", ""
	}
	rows, err := on.Query(ctx, query)
	if err != nil {
		return false, err
	}
	listed, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct{ Schema, Name string }])
	if len(listed) > 0 && how != "" {
		err = liftTimeouts(ctx, on.PgConn())
	}
	if err != nil {
		return false, err
	}
	for _, t := range listed {
		for _, sql := range statements(how, t.Schema, t.Name) {
			// Use the bare connection, because the session would wrap the statement in a transaction.
			if err := on.PgConn().Exec(ctx, sql).Close(); err != nil {
				awaitCancel(on.PgConn())
				return false, fmt.Errorf("build the index %s; it is safe to run the command again, "+
					"after a timeout with a direct connection instead of a pooler: %w", t.Name+x.suffix, err)
			}
		}
	}
	return len(listed) > 0, nil
}

func (x index) dropReplacedSQL(how, schema, table string) []string {
	return []string{fmt.Sprintf("drop index %s if exists %s.%s_replaced", how, schema, table+x.suffix)}
}

// buildSQL returns the statements that build the index on one table. The index gets its name last, so an outdated one serves
// until then, and an interrupted build leaves the index missing.
func (x index) buildSQL(how, schema, table string) []string {
	name := table + x.suffix
	definition := x.columns
	if x.included != "" {
		definition += " include (" + x.included + ")"
	}
	return append([]string{
		fmt.Sprintf("drop index %s if exists %s.%s_new", how, schema, name),
		fmt.Sprintf("create index %s %s_new on %s.%s %s", how, name, schema, table, definition),
		fmt.Sprintf("alter index if exists %[1]s.%[2]s rename to %[2]s_replaced; alter index %[1]s.%[2]s_new rename to %[2]s", schema, name),
	}, x.dropReplacedSQL(how, schema, table)...)
}

// indexEmptyTables gives a new store its laterIndexes, in the open transaction.
func indexEmptyTables(ctx context.Context, on session) error {
	for _, x := range laterIndexes {
		made, err := x.build(ctx, on)
		if err == nil && made && x == edgesByUser {
			_, err = on.Exec(ctx, "do $$ begin if ("+indexedSQL(x)+") then "+dropOldIndexSQL+"; end if; end $$")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// BuildIndexes gives the store of an earlier release the indexes that a new one has, without blocking writes, and reports
// whether it changed anything. It waits if another call is building them; see [WithIndexLock].
func BuildIndexes(ctx context.Context, dsn string, notes io.Writer) (made bool, err error) {
	err = withSchema(ctx, dsn, func(on session) error {
		if complete, err := hasLaterIndexes(ctx, on); err != nil || complete {
			return err
		}
		return WithIndexLock(ctx, dsn, notes, func() error {
			if complete, err := hasLaterIndexes(ctx, on); err != nil || complete {
				return err
			}
			for _, x := range laterIndexes {
				if _, err := x.build(ctx, on); err != nil {
					return err
				}
			}
			made = true
			return dropOldIndex(ctx, on)
		})
	})
	return made, err
}

// hasLaterIndexes reports whether [BuildIndexes] has nothing to do.
func hasLaterIndexes(ctx context.Context, on session) (complete bool, err error) {
	query := indexedSQL(laterIndexes...) + " and to_regclass('edges_by_user') is null and not exists (" + edgesByUser.replacedSQL() + ")"
	err = on.QueryRow(ctx, query).Scan(&complete)
	return complete, err
}

// dropOldIndex needs the table to itself for an instant, since a partitioned index cannot be dropped concurrently.
// Like a migration, it waits only briefly and retries. Its first lock blocks no writes, and makes autovacuum give way.
func dropOldIndex(ctx context.Context, on session) error {
	for began := time.Now(); ; {
		_, err := on.Exec(ctx, "set local lock_timeout = '5s'; lock table edges in share update exclusive mode; set local lock_timeout = '"+tableWait+"'; "+dropOldIndexSQL)
		if pgErr, _ := rolledBack(err); pgErr == nil || pgErr.Code != "55P03" { // lock_not_available
			return err
		}
		if time.Since(began) > tableRetryLimit || retry.Sleep(ctx, tablePause) != nil {
			return fmt.Errorf("the new indexes work, but the old index edges_by_user cannot be dropped while a dump or a long query uses the table; "+
				"run the command again when that is over: %w", err)
		}
	}
}

// indexCheck remembers whether some indexes exist.
type indexCheck struct {
	exist atomic.Bool
	due   atomic.Int64 // when to check again, in Unix nanoseconds
}

const indexCheckEvery = time.Minute

// refresh keeps the last answer if the query fails.
func (c *indexCheck) refresh(row pgx.Row) {
	c.due.Store(time.Now().Add(indexCheckEvery).UnixNano())
	var exist bool
	if row.Scan(&exist) == nil {
		c.exist.Store(exist)
	}
}

// IndexedByItem reports whether [BuildIndexes] has built the indexes by item.
func (s *Store) IndexedByItem(ctx context.Context) bool {
	return s.hasIndexes(ctx, &s.byItem, itemIndexes...)
}

// hasIndexes reports whether all the indexes are complete. One call in a minute asks the database.
func (s *Store) hasIndexes(ctx context.Context, c *indexCheck, all ...index) bool {
	if due, now := c.due.Load(), time.Now(); now.UnixNano() > due && c.due.CompareAndSwap(due, now.Add(indexCheckEvery).UnixNano()) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		c.refresh(s.pool.QueryRow(ctx, indexedSQL(all...)))
	}
	return c.exist.Load()
}
