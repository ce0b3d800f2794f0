package postgres

import (
	"context"
	"errors"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Standing is what a replica must have in common with its primary to answer for it.
type Standing struct {
	Place Place
	// Database is the same only in physical copies of one database.
	Database string
	// Epoch grows when the primary restarts, is restored, or gives up slots.
	Epoch int64
	// Erased is the time at which the last erasure finished, in Unix microseconds.
	Erased int64
	// Started identifies one run of the server, which a promotion does not end.
	Started    int64
	InRecovery bool
}

const (
	// saveErasureTimeSQL keeps the time of the last erasure where a poll finds it without a scan.
	saveErasureTimeSQL = `
insert into likectl_turns as t (name, taken_at) values ('last erasure', clock_timestamp())
on conflict (name) do update set taken_at = greatest(excluded.taken_at, t.taken_at + interval '1 microsecond')`
	lastErasureSQL = "coalesce((select (extract(epoch from taken_at) * 1000000)::bigint from likectl_turns where name = 'last erasure'), 0)"

	standingSQL = "select " + timelineSQL + ", " + standingRestSQL

	standingRestSQL = walBytesSQL + `, coalesce(server_id, ''), epoch,
	` + lastErasureSQL + `,
	` + startedSQL + `, pg_is_in_recovery()
from likectl_meta`
)

// Standing returns the database's standing. It skips the read queue. If the role may not call the WAL functions, the
// error is also an [errors.ErrUnsupported].
func (s *Store) Standing(ctx context.Context) (now Standing, err error) {
	err = s.smallRead(store.Passing(ctx), "read the state of replication", func(ctx context.Context) error {
		return s.pool.useCurrent(ctx, func(on session) error {
			err := on.poll(ctx, standingSQL).Scan(&now.Place.Timeline, &now.Place.Bytes, &now.Database, &now.Epoch, &now.Erased, &now.Started, &now.InRecovery)
			if err == nil && s.replica && now.Epoch > metaEpoch(on.epoch) {
				s.relabel(ctx, on)
			}
			return err
		})
	})
	if forbidden(err) {
		return now, likes.Errorf(errors.ErrUnsupported, "%w", err)
	}
	return now, err
}

// relabel gives a replica's connection the epoch that the server has replayed, and reports whether that is the newest.
// These connections outlive their primary's restart, and replacing them would stall the replica when it is most needed.
func (s *Store) relabel(ctx context.Context, on session) bool {
	r, err := loadHistory(ctx, on.PgConn(), s.path.scope(), false)
	if err != nil {
		return false
	}
	on.epoch = r.epoch()
	return s.history.see(on.epoch) == nil
}

// Standing behaves like [Store.Standing].
func (r *Replica) Standing(ctx context.Context) (Standing, error) { return r.s.Standing(ctx) }
