package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

var _ tables.Recent = tableStore{}

const (
	// The columns k0 to k4 are those of likectl_changes. The column users has the users whom the key names.
	recentTableSQL = `
create table if not exists likectl_recent_keys (
	at timestamptz not null default clock_timestamp(), id bigint generated always as identity,
	k1 bigint, k2 bigint, k3 bigint, k4 bigint, k0 uuid, users bigint[], source text not null, primary key (source, at, id)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000, autovacuum_vacuum_cost_delay = 0, vacuum_truncate = off);
create index if not exists likectl_recent_keys_users on likectl_recent_keys using gin (users) where users is not null`

	// Three notes hold times. The triggers record nothing after the last, so that the table stops growing if nobody drops
	// keys, as after a return to an earlier release.
	beganSQL = "(select text from likectl_notes where name = 'recent keys began')::timestamptz"
	sinceSQL = "(select text from likectl_notes where name = 'recent keys since')::timestamptz"
	untilSQL = "(select text from likectl_notes where name = 'recent keys until')::timestamptz"
	// setTimeSQL writes the note $1 in a format that no setting of a session changes.
	setTimeSQL = `insert into likectl_notes values ('recent keys ' || $1::text, to_json($2::timestamptz) #>> '{}')
		on conflict (name) do update set text = excluded.text`

	// The function has its owner's rights, so that roles which may write the table need no further grant.
	recentTriggerSQL = `
select set_config('search_path', ` + namespaceSQL + `::regnamespace::text || ', pg_temp', true);
create or replace function likectl_recent_%[1]s() returns trigger language plpgsql security definer set search_path from current as $$
declare
	r record := coalesce(new, old);
begin
	insert into likectl_recent_keys (source, %[2]s) select '%[1]s', %[3]s where ` + untilSQL + ` > clock_timestamp();
	return null;
end $$;
revoke all on function likectl_recent_%[1]s from public;
create or replace trigger likectl_recent after %[4]s on %[1]s for each row execute function likectl_recent_%[1]s();
alter table %[1]s enable always trigger likectl_recent`

	// unwatchedSQL selects those of the tables $1 that lack the trigger.
	unwatchedSQL = `select array(select name from unnest($1::text[]) name
		where not exists (select from pg_trigger where tgrelid = to_regclass(name) and tgname = 'likectl_recent' and tgenabled = 'A'))`

	// dropPage limits the keys that one transaction deletes.
	dropPage = 20_000
)

// recentColumns returns the columns of likectl_recent_keys that a table uses, and their values for the row r.
func recentColumns(t *tables.Table) (columns, values string) {
	var users []string
	for i, c := range t.Columns {
		if (c.User && i < t.Keys) || (t == tables.Erasures && c.Name == "user_id") {
			users = append(users, "r."+c.Name)
		}
	}
	columns = keySlots(t)
	values = tables.Names("r.", t.KeyColumns())
	if users == nil {
		return columns, values
	}
	return columns + ", users", values + ", array[" + strings.Join(users, ", ") + "]"
}

func namesOf(all []*tables.Table) []string {
	return tables.Map(all, func(t *tables.Table) string { return t.Name })
}

func (ts tableStore) KeptKeys(ctx context.Context, watched []*tables.Table) (kept tables.Kept, err error) {
	err = ts.read(ctx, "read which recent keys are kept", func(tx pgx.Tx) error {
		var unwatched []string
		if err := tx.QueryRow(ctx, unwatchedSQL+", clock_timestamp()", namesOf(watched)).Scan(&unwatched, &kept.Now); err != nil || len(unwatched) > 0 {
			return err
		}
		// A recording that is about to end counts as ended, since its renewal may commit too late.
		const query = "select " + beganSQL + ", " + sinceSQL + " where " + beganSQL + " is not null and " + untilSQL + " > clock_timestamp() + interval '1 minute'"
		_, err := noRow(tx.QueryRow(ctx, query).Scan(&kept.Began, &kept.Since))
		return err
	})
	return kept, err
}

func (ts tableStore) KeepKeys(ctx context.Context, watched []*tables.Table, life time.Duration) error {
	kept, err := ts.KeptKeys(ctx, watched)
	if err != nil {
		return err
	}
	if !kept.Began.IsZero() {
		return ts.saveTimes(ctx, map[string]time.Time{"until": kept.Now.Add(life)})
	}
	// The times of an earlier recording must not pass for those of this one.
	err = ts.withLockRetries(ctx, "create the table of recent keys", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, createNotesSQL()+";"+unlessExists("likectl_recent_keys", recentTableSQL)+";"+endRecordingSQL)
		return err
	})
	if err != nil {
		return err
	}
	for _, t := range watched { // one lock at a time cannot deadlock with writers
		if err := ts.watch(ctx, t); err != nil {
			return err
		}
	}
	now, err := ts.s.Now(ctx)
	if err != nil {
		return err
	}
	return ts.saveTimes(ctx, map[string]time.Time{"began": now, "since": now, "until": now.Add(life)})
}

const endRecordingSQL = "delete from likectl_notes where name like 'recent keys %'"

func (ts tableStore) saveTimes(ctx context.Context, times map[string]time.Time) error {
	return ts.s.transact(ctx, "note which recent keys are kept", func(tx pgx.Tx) error {
		for _, name := range slices.Sorted(maps.Keys(times)) {
			if _, err := tx.Exec(ctx, setTimeSQL, name, times[name]); err != nil {
				return err
			}
		}
		return nil
	})
}

func (ts tableStore) watch(ctx context.Context, t *tables.Table) error {
	events := "insert or update or delete"
	if t == tables.Erasures {
		events = "insert"
	}
	columns, values := recentColumns(t)
	return ts.withLockRetries(ctx, "start keeping the recent keys of "+t.Name, func(tx pgx.Tx) error {
		var unwatched []string
		if err := tx.QueryRow(ctx, unwatchedSQL, []string{t.Name}).Scan(&unwatched); err != nil || len(unwatched) == 0 {
			return err
		}
		if err := interruptAutovacuum(ctx, tx, t.Name); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, fmt.Sprintf(recentTriggerSQL, t.Name, columns, values, events))
		return err
	})
}

// ifRecentKeys runs f if the table of recent keys exists.
func ifRecentKeys(ctx context.Context, tx pgx.Tx, f func() error) error {
	exists := false
	if err := tx.QueryRow(ctx, "select to_regclass('likectl_recent_keys') is not null").Scan(&exists); err != nil || !exists {
		return err
	}
	return f()
}

func (ts tableStore) StopKeepingKeys(ctx context.Context) error {
	var watched []string
	err := ts.s.transact(ctx, "stop keeping recent keys", func(tx pgx.Tx) error {
		return ifRecentKeys(ctx, tx, func() error {
			if _, err := tx.Exec(ctx, endRecordingSQL); err != nil {
				return err
			}
			const query = "select array(select name from unnest($1::text[]) name where to_regproc('likectl_recent_' || name) is not null)"
			return tx.QueryRow(ctx, query, namesOf(tables.All())).Scan(&watched)
		})
	})
	if err != nil {
		return err
	}

	// Remove each table's recorded keys and triggers in a transaction of its own.
	for _, name := range watched {
		err := ts.withLockRetries(ctx, "stop keeping the recent keys of "+name, func(tx pgx.Tx) error {
			if err := interruptAutovacuum(ctx, tx, name); err != nil {
				return err
			}
			if _, err := tx.Exec(ctx, "delete from likectl_recent_keys where source = $1", name); err != nil {
				return err
			}
			_, err := tx.Exec(ctx, "drop function if exists likectl_recent_"+name+" cascade")
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (ts tableStore) RecentKeys(ctx context.Context, t *tables.Table, after tables.RecentKey, before time.Time, limit int) (keys []tables.RecentKey, err error) {
	const query = `select at, id, users[1], k1, k2, k3, k4, k0 from likectl_recent_keys
		where source = $1 and (at, id) > ($2, $3) and at < $4 order by at, id limit $5`
	err = ts.read(ctx, "read the recent keys of "+t.Name, func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, query, t.Name, after.At, after.ID, before, limit)
		if err != nil {
			return err
		}
		keys, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (tables.RecentKey, error) {
			values, err := row.Values()
			if err != nil {
				return tables.RecentKey{}, err
			}
			head := rowOf(values[:3]).N
			return tables.RecentKey{At: time.UnixMicro(head[0]), ID: head[1], User: likes.UserID(head[2]), Key: rowOf(values[3:])}, nil
		})
		return err
	})
	return keys, err
}

func (ts tableStore) AddKeys(ctx context.Context, t *tables.Table, rows []tables.Row) error {
	columns, values := recentColumns(t)
	from, args := unnest(t.Columns, rows)
	query := fmt.Sprintf("insert into likectl_recent_keys (source, %s) select '%s', %s from (select * from %s) r", columns, t.Name, values, from)
	return ts.s.transact(ctx, "add recent keys of "+t.Name, func(tx pgx.Tx) error {
		return ifRecentKeys(ctx, tx, func() error {
			_, err := tx.Exec(ctx, query, args...)
			return err
		})
	})
}

func (ts tableStore) DropKeys(ctx context.Context, watched []*tables.Table, before time.Time) error {
	const raise = "update likectl_notes set text = to_json(greatest(" + sinceSQL + ", $1::timestamptz)) #>> '{}' where name = 'recent keys since'"
	const drop = `delete from likectl_recent_keys where ctid = any(array(
		select ctid from likectl_recent_keys where source = any($1::text[]) and at < $2 limit $3))`
	for dropped := int64(dropPage); dropped == dropPage; {
		err := ts.s.transact(ctx, "drop recent keys", func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, raise, before); err != nil {
				return err
			}
			tag, err := tx.Exec(ctx, drop, namesOf(watched), before, dropPage)
			dropped = tag.RowsAffected()
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (ts tableStore) EraseKeys(ctx context.Context, user likes.UserID) error {
	return ts.s.transact(ctx, "erase a user's recent keys", func(tx pgx.Tx) error {
		return ifRecentKeys(ctx, tx, func() error {
			_, err := tx.Exec(ctx, "delete from likectl_recent_keys where users is not null and users @> array[$1::bigint]", int64(user))
			return err
		})
	})
}
