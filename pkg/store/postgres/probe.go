package postgres

import (
	"context"
	"errors"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var _ store.WriteProber = (*Store)(nil)

// probeSQL tests writing without changing a table. It emits a WAL message, which is committed and flushed like any
// other write. It first checks for a read-only server, because the message would succeed even in a read-only
// transaction.
const probeSQL = `
select case when pg_is_in_recovery() or current_setting('transaction_read_only')::bool then null
	else pg_logical_emit_message(true, 'likectl', 'probe') end is not null`

// probeRowSQL writes a row instead of a WAL message. It is for hosted services that forbid pg_logical_emit_message.
const probeRowSQL = `
insert into likectl_turns (name, taken_at) values ('probe', clock_timestamp())
on conflict (name) do update set taken_at = excluded.taken_at returning true`

var errReadOnly = errors.New("the server is read-only: a standby, or default_transaction_read_only is on")

// ProbeWrite implements [store.WriteProber].
func (s *Store) ProbeWrite(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	statement := probeSQL
	if s.probeRow.Load() {
		statement = probeRowSQL
	}
	var wrote bool
	err := s.pool.useCurrent(ctx, func(on session) error {
		ctx, cancel := s.lasting(ctx)
		defer cancel()
		return on.QueryRow(ctx, statement).Scan(&wrote)
	})
	if forbidden(err) && !s.probeRow.Swap(true) {
		return s.ProbeWrite(ctx)
	}
	if err != nil {
		return s.readErr("probe a write", err)
	}
	if !wrote {
		return likes.Errorf(likes.ErrUnavailable, "probe a write on %s: %w", s.place, errReadOnly)
	}
	return nil
}
