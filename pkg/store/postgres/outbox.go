package postgres

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

var _ outbox.Store = (*Store)(nil)

// The outbox is filled by triggers, for two reasons. A trigger sees the state that a row had when it was locked. It
// also records the writes of processes that have no change feed configured.
const (
	recordingSQL = "exists (select from pg_trigger where tgrelid = 'tally_events'::regclass and tgname = 'likectl_record_insert')"

	recordActionSQL = " when (current_setting('" + copierSetting + "', true) is distinct from 'on') execute function likectl_record();"
	recordEdgesSQL  = `
create trigger likectl_record_insert after insert on edges referencing new table as added` + recordActionSQL + `
create trigger likectl_record_update after update on edges referencing new table as added old table as removed` + recordActionSQL + `
create trigger likectl_record_delete after delete on edges referencing old table as removed` + recordActionSQL
	startRecordingSQL = recordEdgesSQL + `
create trigger likectl_record_insert after insert on tally_events referencing new table as added` + recordActionSQL + `
create trigger likectl_record_update after update on tally_events referencing new table as added` + recordActionSQL
	stopRecordingSQL = `
drop trigger likectl_record_insert on edges; drop trigger likectl_record_update on edges; drop trigger likectl_record_delete on edges;
drop trigger likectl_record_insert on tally_events; drop trigger likectl_record_update on tally_events;`

	// emptyTablesSQL returns the statements that empty the tables in $1. Likes wait meanwhile, so a large table is truncated,
	// which takes the same time at any size. A migration that follows a table sees only deletions.
	emptyTablesSQL = `
select coalesce(string_agg(case
	when pg_table_size(name) > 1 << 20 and has_table_privilege(name, 'truncate')
		and not exists (select from pg_trigger where tgrelid = name::regclass and tgname = 'likectl_feed')
	then 'truncate ' else 'delete from ' end || name, ';'), '')
from unnest($1::text[]) as name`

	// skipCopiedIDsSQL advances the id sequence, so that new outbox rows get higher ids than the rows that a migration
	// has copied.
	skipCopiedIDsSQL = `
select setval(name, greatest(nextval(name), (select max(id) from change_outbox))) from pg_get_serial_sequence('change_outbox', 'id') as name`
)

// encodeCauses adds a parameter with the cause of each write, such as a merge. The statement stores this parameter in
// the Postgres setting likectl.causes, from which the triggers copy it into the outbox.
func encodeCauses(p *params, ws []store.Write) { p.text(hex.EncodeToString(outbox.Causes(ws))) }

// Recording implements [outbox.Store].
func (s *Store) Recording(ctx context.Context) (on bool, err error) {
	err = s.smallRead(ctx, "check whether changes are recorded", func(ctx context.Context) error {
		return s.pool.QueryRow(ctx, "select "+recordingSQL).Scan(&on)
	})
	if err == nil {
		s.recording.Store(on)
	}
	return on, err
}

// Record implements [outbox.Store]. It waits for running writes, so no later commit is missed.
func (s *Store) Record(ctx context.Context, on, keep bool) error {
	was, err := s.Recording(ctx)
	if err != nil || was == on {
		return err
	}
	change := stopRecordingSQL
	if on {
		change = startRecordingSQL
	}
	return tableStore{s: s}.withLockRetries(ctx, "change the triggers of the change feed", func(tx pgx.Tx) error {
		empty, err := emptyingSQL(ctx, tx, !was, keep)
		if err != nil {
			return err
		}

		if err := interruptAutovacuum(ctx, tx, "edges, tally_events; "+empty); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, pauseWindowsSQL); err != nil {
			return err
		}
		if err := tx.QueryRow(ctx, "select "+recordingSQL).Scan(&was); err != nil || was == on {
			return err
		}

		_, err = tx.Exec(ctx, change+empty)
		if pgErr, ok := rolledBack(err); ok && pgErr.Code == "42501" { // insufficient_privilege
			return &refusedError{likes.Errorf(likes.ErrInvalid, "%s: %w; nothing was changed; the change feed and the top lists need triggers, "+
				"so start one server with the role that owns the tables", s.place, err)}
		}
		return err
	})
}

// emptyingSQL returns the statements that empty the feed's tables, unless they are to be kept. While the feed is off, a table
// without rows gets none, and is left out: truncating it would wait for a running dump.
func emptyingSQL(ctx context.Context, tx pgx.Tx, feedIsOff, keep bool) (sql string, _ error) {
	if keep {
		return "", nil
	}

	var names []string
	for _, t := range tables.Derived() {
		used := true
		if feedIsOff {
			if err := tx.QueryRow(ctx, "select exists (table "+t.Name+")").Scan(&used); err != nil {
				return "", err
			}
		}
		if used {
			names = append(names, t.Name)
		}
	}

	err := tx.QueryRow(ctx, emptyTablesSQL, names).Scan(&sql)
	return sql, err
}

// Mark implements [outbox.Store].
func (s *Store) Mark(ctx context.Context, k outbox.Kind) (id int64, err error) {
	err = s.transact(ctx, "mark the outbox", func(tx pgx.Tx) error {
		_, err := noRow(tx.QueryRow(ctx, "insert into change_outbox (data) select $1::bytea where "+recordingSQL+" returning id", k.Row(nil)).Scan(&id))
		return err
	})
	return id, err
}

// ReadRows implements [outbox.Store].
func (s *Store) ReadRows(ctx context.Context, r outbox.Range, limit int) ([]outbox.Row, error) {
	return list(ctx, s, "read "+r.Table.Name, func(row *outbox.Row) []any { row.Table = r.Table; return []any{&row.ID, &row.Data} },
		"select id, data from "+r.Table.Name+" where id between $1::bigint and $2::bigint order by id limit $3::bigint", r.From, r.To, limit)
}

// EditRows implements [outbox.Store].
func (s *Store) EditRows(ctx context.Context, e outbox.Edit) (ok bool, err error) {
	err = s.transact(ctx, "write the change feed", func(tx pgx.Tx) (err error) {
		if ok, err = lockIfEqual(ctx, tx, e.If); !ok {
			return err
		}
		var all pgx.Batch
		for _, r := range e.Delete {
			all.Queue("delete from "+r.Table.Name+" where id between $1::bigint and $2::bigint", r.From, r.To)
		}
		for _, r := range e.Put {
			all.Queue("insert into "+r.Table.Name+" values ($1::bigint, $2::bytea) on conflict (id) do update set data = excluded.data", r.ID, r.Data)
		}
		queueBatches(&all, e.Batches)
		return tx.SendBatch(ctx, &all).Close()
	})
	return ok && err == nil, err
}

// lockIfEqual checks [outbox.Edit.If]. It locks a missing row by inserting it.
func lockIfEqual(ctx context.Context, tx pgx.Tx, want *outbox.Row) (bool, error) {
	if want == nil {
		return true, nil
	}
	query := "select from %s where id = $1::bigint and data = $2::bytea for update"
	if want.Data == nil {
		query = "insert into %s values ($1::bigint, coalesce($2::bytea, '')) on conflict do nothing"
	}
	tag, err := tx.Exec(ctx, fmt.Sprintf(query, want.Table.Name), want.ID, want.Data)
	return err == nil && tag.RowsAffected() == 1, err
}
