package postgres

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/base/retry"
)

// index is an index that no migration creates, because a migration would block writes while it is built. Each
// partition of the table gets its own, named after the partition and the suffix.
type index struct{ table, suffix, columns string }

var (
	edgesByTime = index{"edges", "_by_time", "(counter, item_type, item_id, liked_at, user_id) where liked"}

	// edgesByUser replaces edges_by_user of the first migration, which has the counter before the item.
	edgesByUser = index{"edges", "_by_user_item", "(user_id, item_type, item_id desc, counter)"}

	// The counts keep their primary keys, in whose order audits and copies walk them. Only the first like of an
	// item writes the second index. With "+ 0", every query matches just one of the two, whatever the statistics.
	itemIndexes = []index{
		edgesByUser,
		{"counters", "_by_item", "((item_id + 0), (item_type + 0))"},
		{"edge_counts", "_by_item", "((item_id + 0), (item_type + 0))"},
	}

	// laterIndexes are the indexes that every store should have.
	laterIndexes = append(slices.Clone(itemIndexes), index{"items", "_restricted", "(item_type, item_id) where " + itemIsRestricted})
)

const (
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

// missingSQL lists the table, or those of its partitions, that lack a valid index.
func (x index) missingSQL() string {
	return fmt.Sprintf(`
select c.relnamespace::regnamespace::text, c.relname::text from pg_class c
where c.relkind = 'r' and c.oid = any(to_regclass('%[1]s')::oid || array(select inhrelid from pg_inherits where inhparent = to_regclass('%[1]s')))
and not exists (select from pg_index i join pg_class x on x.oid = i.indexrelid
	where i.indrelid = c.oid and i.indisvalid and x.relname = c.relname || '%[2]s')`, x.table, x.suffix)
}

// indexedSQL selects whether all the indexes are complete.
func indexedSQL(all ...index) string {
	sql := "select true"
	for _, x := range all {
		sql += " and not exists (" + x.missingSQL() + ")"
	}
	return sql
}

// build creates the index where it is missing, replacing any invalid one that an interrupted call has left. Outside
// a transaction it does not block writes. Inside one it would, so it then indexes only tables without pages.
func (x index) build(ctx context.Context, on session) (made bool, err error) {
	query, how := x.missingSQL(), "concurrently"
	if on.PgConn().TxStatus() != 'I' {
		query, how = "select * from ("+query+" offset 0) m where pg_relation_size(relnamespace || '.' || relname) = 0", ""
	}
	rows, err := on.Query(ctx, query)
	if err != nil {
		return false, err
	}
	missing, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct{ Schema, Name string }])
	if len(missing) > 0 && how != "" {
		err = liftTimeouts(ctx, on.PgConn())
	}
	if err != nil {
		return false, err
	}
	for _, t := range missing {
		for _, sql := range []string{
			fmt.Sprintf("drop index %s if exists %s.%s", how, t.Schema, t.Name+x.suffix),
			fmt.Sprintf("create index %s %s on %s.%s %s", how, t.Name+x.suffix, t.Schema, t.Name, x.columns),
		} {
			// Use the bare connection, because the session would wrap the statement in a transaction.
			if err := on.PgConn().Exec(ctx, sql).Close(); err != nil {
				return false, fmt.Errorf("build the index %s; it is safe to run the command again, "+
					"after a timeout with a direct connection instead of a pooler: %w", t.Name+x.suffix, err)
			}
		}
	}
	return len(missing) > 0, nil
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

// IndexByItem gives the store of an earlier release the indexes that [Store.ReadPages] and [Store.Restricted] need, without
// blocking writes, and reports whether it changed anything.
// It returns at once if another call is building them.
func IndexByItem(ctx context.Context, dsn string) (made bool, err error) {
	err = withSchema(ctx, dsn, func(on session) error {
		var complete bool
		if err := on.QueryRow(ctx, indexedSQL(laterIndexes...)+" and to_regclass('edges_by_user') is null").Scan(&complete); err != nil || complete {
			return err
		}
		return withIndexLock(ctx, dsn, func() error {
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

// withIndexLock calls build, unless another process is building indexes.
func withIndexLock(ctx context.Context, dsn string, build func() error) error {
	// A build cannot run in a transaction, and a pooler rules out session locks. A second connection therefore
	// holds the lock. It keeps no snapshot, for which the build would wait.
	guard, err := connectTo(ctx, dsn)
	if err != nil {
		return err
	}
	defer func() {
		_, _ = guard.Exec(ctx, "rollback") // closing would release the lock only a moment later
		_ = guard.Close(context.WithoutCancel(ctx))
	}()
	locked, err := texts(ctx, guard.PgConn(), `begin isolation level read committed;`+fmt.Sprintf(noTimeoutsSQL, true)+
		guard.path.scope()+`select pg_try_advisory_xact_lock(hashtextextended('likectl indexes ' || current_schema(), 0))`)
	if err != nil || locked[0] != "t" {
		return err
	}
	return build()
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

// indexCheck remembers whether the indexes by item exist.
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

// IndexedByItem reports whether [IndexByItem] is complete. One call in a minute asks the database.
func (s *Store) IndexedByItem(ctx context.Context) bool {
	if due, now := s.byItem.due.Load(), time.Now(); now.UnixNano() > due && s.byItem.due.CompareAndSwap(due, now.Add(indexCheckEvery).UnixNano()) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		s.byItem.refresh(s.pool.QueryRow(ctx, indexedSQL(itemIndexes...)))
	}
	return s.byItem.exist.Load()
}
