package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/base/retry"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	// copierSetting is a Postgres setting that switches the change triggers off. tableStore.Write sets it in its transactions.
	copierSetting = "likectl.copier"

	// In likectl_changes, the columns k1 to k4 hold the key of the changed row. A key column of type UUID goes into k0 instead.
	feedTablesSQL = `
create table if not exists likectl_followers (source text, follower text, primary key (source, follower));
create table if not exists likectl_changes (
	id bigint generated always as identity, k1 bigint, k2 bigint, k3 bigint, k4 bigint, k0 uuid,
	follower text not null, source text not null, primary key (follower, id)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000, autovacuum_vacuum_cost_delay = 0, vacuum_truncate = off)`

	// CREATE TRIGGER waits until the transactions that are writing to the table have ended, so every later commit is
	// recorded. The trigger stores only one key per change. That is enough because no statement modifies a row's key.
	createTriggerSQL = `
create or replace function likectl_feed_%[1]s() returns trigger language plpgsql as $$
declare
	r record := coalesce(new, old);
begin
	if current_setting('session_replication_role') = 'replica' then
		if exists (select from pg_subscription_rel where srrelid = 'likectl_changes'::regclass) then
			return null; -- the publisher has recorded this change
		end if;
	end if;
	if exists (select from likectl_notes where name = '` + tables.Closed + `') then
		raise exception 'this database is out of service: %%', (select text from likectl_notes where name = '` + tables.Closed + `');
	end if;
	insert into likectl_changes (follower, source, %[2]s) select follower, source, %[3]s from likectl_followers where source = '%[1]s';
	return null;
end $$;
create or replace trigger likectl_feed after insert or update or delete on %[1]s for each row
when (current_setting('` + copierSetting + `', true) is distinct from 'on') execute function likectl_feed_%[1]s()`

	// replicatedSQL makes the trigger fire under logical replication too, whose workers have an empty search path.
	replicatedSQL = `;
alter function likectl_feed_%[1]s set search_path from current;
alter table %[1]s enable always trigger likectl_feed`
	// hasTriggerSQL reports whether table $1 has the trigger. If $2 is true, it must fire under replication.
	hasTriggerSQL = "select exists (select from pg_trigger where tgrelid = to_regclass($1::text) and tgname = 'likectl_feed' and (tgenabled = 'A' or not $2::bool))"
)

func createNotesSQL() string {
	return unlessExists("likectl_notes", "create table if not exists likectl_notes (name text primary key, text text not null)")
}

func createFeedSQL() string {
	return createNotesSQL() + ";" + unlessExists("likectl_changes", feedTablesSQL)
}

// withLockRetries runs f in a transaction that takes table locks. While the transaction waits for a lock, other writers queue
// behind it. It therefore gives up after a short wait, and is retried later.
func (ts tableStore) withLockRetries(ctx context.Context, what string, f func(pgx.Tx) error) error {
	began := time.Now()
	busy := func(err error) bool {
		pgErr, _ := rolledBack(err)
		return pgErr != nil && pgErr.Code == "55P03" && time.Since(began) < 2*time.Minute // lock_not_available
	}
	policy := retry.Policy{Retries: 120, Base: 10 * time.Millisecond, Max: time.Second}
	return policy.Do(ctx, busy, func(ctx context.Context) error {
		return ts.s.transact(ctx, what, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, "set local lock_timeout = '50ms'"); err != nil {
				return err
			}
			return f(tx)
		})
	})
}

func (ts tableStore) SetNote(ctx context.Context, name, text string) error {
	return ts.withLockRetries(ctx, "write the note "+name, func(tx pgx.Tx) error {
		prepare := createNotesSQL()
		if name == tables.Closed && text != "" {
			// Every write reads likectl_notes in its trigger, so locking this table waits for all writes in progress.
			// Locking the data tables instead would also wait for autovacuum.
			prepare += "; lock table likectl_notes in access exclusive mode"
		}
		if _, err := tx.Exec(ctx, prepare); err != nil {
			return err
		}
		if text == "" {
			_, err := tx.Exec(ctx, "delete from likectl_notes where name = $1", name)
			return err
		}
		_, err := tx.Exec(ctx, "insert into likectl_notes values ($1, $2) on conflict (name) do update set text = excluded.text", name, text)
		return err
	})
}

const noteSQL = "select coalesce((select text from likectl_notes where name = $1), '')"

// Note costs one statement once the table is known to exist, because every aggregator polls the store's rules.
func (ts tableStore) Note(ctx context.Context, name string) (text string, err error) {
	s := ts.s
	if s.hasNotes.Load() {
		err = s.smallRead(ctx, "read the note "+name, func(ctx context.Context) error {
			return s.pool.QueryRow(ctx, noteSQL, name).Scan(&text)
		})
		if err == nil {
			return text, nil
		}
		s.hasNotes.Store(false) // a restore may have dropped the table
	}
	err = ts.read(ctx, "read the note "+name, func(tx pgx.Tx) error {
		exists := false
		if err := tx.QueryRow(ctx, "select to_regclass('likectl_notes') is not null").Scan(&exists); err != nil || !exists {
			return err
		}
		s.hasNotes.Store(true)
		return tx.QueryRow(ctx, noteSQL, name).Scan(&text)
	})
	return text, err
}

// Follow starts recording the changes to the given tables. It locks one table at a time, so that it cannot deadlock
// with writers.
func (ts tableStore) Follow(ctx context.Context, follower string, followed []*tables.Table) error {
	for _, t := range followed {
		create, catalog := createTriggerSQL, t.Regions == tables.Followed
		if catalog {
			create += replicatedSQL
		}
		err := ts.withLockRetries(ctx, "start recording the changes of "+t.Name, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, createFeedSQL()); err != nil {
				return err
			}
			added, err := tx.Exec(ctx, "insert into likectl_followers values ($1, $2) on conflict do nothing", t.Name, follower)
			var done bool
			if err == nil && added.RowsAffected() == 0 {
				err = tx.QueryRow(ctx, hasTriggerSQL, t.Name, catalog).Scan(&done)
			}
			if err != nil || done {
				return err
			}
			if err := interruptAutovacuum(ctx, tx, t.Name); err != nil {
				return err
			}
			_, err = tx.Exec(ctx, fmt.Sprintf(create, t.Name, keySlots(t), tables.Names("r.", t.KeyColumns())))
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// keySlots returns the columns of likectl_changes that hold a table's key.
func keySlots(t *tables.Table) string {
	return tables.Join(t.KeyColumns(), ", ", func(i int, c tables.Column) string {
		if c.Kind == tables.UUID {
			return "k0"
		}
		return fmt.Sprint("k", i+1)
	})
}

func (ts tableStore) Unfollow(ctx context.Context, follower string) error {
	for _, t := range tables.Migrated() {
		err := ts.withLockRetries(ctx, "stop recording the changes of "+t.Name, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, createFeedSQL()); err != nil {
				return err
			}
			const leave = `with gone as (delete from likectl_followers where source = $1 and follower = $2)
				select exists (select from likectl_followers where source = $1 and follower <> $2)`
			others := false
			if err := tx.QueryRow(ctx, leave, t.Name, follower).Scan(&others); err != nil || others {
				return err
			}
			var exists bool
			err := tx.QueryRow(ctx, hasTriggerSQL, t.Name, false).Scan(&exists)
			if exists {
				err = interruptAutovacuum(ctx, tx, t.Name)
			}
			if err != nil {
				return err
			}
			_, err = tx.Exec(ctx, "drop function if exists likectl_feed_"+t.Name+" cascade")
			return err
		})
		if err != nil {
			return err
		}
	}
	return ts.s.transact(ctx, "drop recorded changes", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "delete from likectl_changes where follower = $1", follower)
		return err
	})
}

func (ts tableStore) Changes(ctx context.Context, follower string, after int64, limit int) (changes []tables.Change, err error) {
	const query = "select id, source, k1, k2, k3, k4, k0 from likectl_changes where follower = $1 and id > $2 order by id limit $3"
	err = ts.read(ctx, "read changes", func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, query, follower, after, limit)
		if err != nil {
			return err
		}
		changes, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (tables.Change, error) {
			values, err := row.Values()
			if err != nil {
				return tables.Change{}, err
			}
			head := rowOf(values[:2])
			return tables.Change{ID: head.N[0], Table: tables.Named(head.Bytes), Key: rowOf(values[2:])}, nil
		})
		return err
	})
	return changes, err
}

func (ts tableStore) Acknowledge(ctx context.Context, follower string, ids []int64) error {
	return ts.s.transact(ctx, "acknowledge changes", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "delete from likectl_changes where follower = $1 and id = any($2::bigint[])", follower, ids)
		return err
	})
}
