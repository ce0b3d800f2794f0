package postgres

import (
	"context"

	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	// outboxRunSQL changes whenever ids of the outbox may be used again: after a failover or a restore.
	outboxRunSQL = "concat(" + startedSQL + ", ' ', 'change_outbox'::regclass::oid)"

	// pollOutboxSQL reads the repairs, which have negative ids, and the rows from id $1 on. That bound holds only in run $2.
	pollOutboxSQL = `
select id, data, (select ` + outboxRunSQL + `) from (
	(select id, data from change_outbox where id < 0 order by id limit $3::bigint) union all
	(select id, data from change_outbox where id >= (select case when ` + outboxRunSQL + ` = $2::text then $1::bigint else 0 end) order by id limit $3)) r
order by id limit $3`

	// outboxSlack is how many deleted rows a poll may pass before the bound is raised.
	outboxSlack = 1000
)

// outboxReader polls the outbox from a lower bound. While a long snapshot such as pg_dump's is open, vacuum keeps the
// deleted rows, and a scan from the start would read them all. Ids commit out of order, so the bound passes an id only
// once every transaction that could hold it has ended.
type outboxReader struct {
	s    *Store
	run  string
	from int64
	// All ids below settled are committed or abandoned. The same is true of next once the writers have ended.
	settled, next int64
	writers       []string
}

// FollowOutbox implements [outbox.Follower].
func (s *Store) FollowOutbox() outbox.Reader { return (&outboxReader{s: s}).read }

func (r *outboxReader) read(ctx context.Context, limit int) ([]outbox.Row, error) {
	run := r.run
	rows, err := list(ctx, r.s, "read the outbox", func(row *outbox.Row) []any { row.Table = tables.Outbox; return []any{&row.ID, &row.Data, &run} },
		pollOutboxSQL, r.from, r.run, limit)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	if run != r.run {
		*r = outboxReader{s: r.s, run: run}
	}
	r.from = max(r.from, min(r.settled, rows[0].ID))
	if last := rows[len(rows)-1].ID; r.next == r.settled && last-r.settled > outboxSlack {
		r.next, r.writers = last, nil
	}
	if r.next == r.settled {
		return rows, nil
	}
	var writers []string
	err = r.s.smallRead(ctx, "list the writers of the outbox", func(ctx context.Context) error {
		return r.s.pool.QueryRow(ctx, writersSQL, r.writers, []string{tables.Outbox.Name}).Scan(&writers)
	})
	if r.writers = writers; err == nil && len(writers) == 0 {
		r.settled = r.next
	}
	return rows, err
}
