package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// momentSQL identifies the database, and tells how far its server has written or replayed the WAL.
const momentSQL = "select concat(" + systemSQL + ", '/', " + tableSQL + "), pg_is_in_recovery(), " + walPlaceSQL + " from likectl_meta where id"

// Moment is a point in the history of one database.
type Moment struct {
	database string
	standby  bool
	place    Place
}

func readMoment(ctx context.Context, r tableReader) (m Moment, err error) {
	err = r.read(ctx, "read the position in the WAL", func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, momentSQL).Scan(&m.database, &m.standby, &m.place.Timeline, &m.place.Bytes)
	})
	return m, err
}

// Moment returns a moment after every commit that was made before the call.
func (s *Store) Moment(ctx context.Context) (Moment, error) {
	return readMoment(ctx, s.tableStore().tableReader)
}

// WaitsForReplay reports whether commits wait until a replica has replayed them. A read that delays the replica then
// delays all likes.
func (s *Store) WaitsForReplay(ctx context.Context) bool {
	return s.setting(ctx, "synchronous_commit") == "remote_apply" && s.setting(ctx, "synchronous_standby_names") != ""
}

// setting returns the value of a setting in likectl's sessions, or "" if it cannot be read.
func (s *Store) setting(ctx context.Context, name string) (value string) {
	_ = s.tableStore().read(ctx, "read "+name, func(tx pgx.Tx) error { // the caller's next read reports a failure
		return tx.QueryRow(ctx, "select current_setting($1)", name).Scan(&value)
	})
	return value
}

// Missing returns how many bytes of WAL the replica has yet to replay to reach m. It returns ErrInvalid unless the
// replica is a standby of the database of m.
func (r *Replica) Missing(ctx context.Context, m Moment) (int64, error) {
	return r.missing(ctx, r.s.tableStore().tableReader, m)
}

func (r *Replica) missing(ctx context.Context, on tableReader, m Moment) (int64, error) {
	at, err := readMoment(ctx, on)
	switch {
	case err != nil:
		return 0, err
	case !at.standby:
		return 0, likes.Errorf(likes.ErrInvalid, "%v is not a standby; correct its replica_dsn", r)
	case at.database != m.database:
		return 0, likes.Errorf(likes.ErrInvalid, "%v is a standby of another database; correct its replica_dsn", r)
	case at.place.Reached(m.place):
		return 0, nil
	default: // on another timeline, the position may be higher
		return max(1, m.place.Bytes-at.place.Bytes), nil
	}
}

// Snapshot calls f with a reader on a snapshot of the replica. It fails unless the snapshot's own server has reached m,
// because one address may lead to several standbys.
func (r *Replica) Snapshot(ctx context.Context, m Moment, f func(tables.Reader) error) error {
	return r.snapshot(ctx, m, func(reader snapshotReader) error { return f(reader) })
}

// WalkEdgesSince is [Store.WalkEdges] in a [Replica.Snapshot].
func (r *Replica) WalkEdgesSince(ctx context.Context, m Moment, after likes.Edge, limit int) (page store.EdgePage, err error) {
	err = r.snapshot(ctx, m, func(reader snapshotReader) error {
		rows, err := reader.Scan(ctx, tables.Edges, new(tables.EdgeRow(store.SlotEdge{Edge: after})), limit)
		page = edgePage(rows, limit, nil)
		return err
	})
	return page, err
}

func (r *Replica) snapshot(ctx context.Context, m Moment, f func(snapshotReader) error) error {
	return r.s.tableStore().snapshot(ctx, r.s.with, func(raw snapshotReader) error {
		missing, err := r.missing(ctx, raw.tableReader, m)
		if err != nil {
			return err
		}
		if missing > 0 {
			return likes.Errorf(likes.ErrUnavailable, "%v led to a standby that is %d bytes of WAL behind; name one standby in its replica_dsn", r, missing)
		}
		explained := tableReader{func(ctx context.Context, what string, read func(pgx.Tx) error) error {
			return r.explainConflict(raw.read(ctx, what, read))
		}}
		return f(snapshotReader{explained, r.s})
	})
}

// explainConflict replaces the error of a read that the standby has cancelled in order to replay the WAL.
func (r *Replica) explainConflict(err error) error {
	var pgErr *pgconn.PgError
	if !errors.As(err, &pgErr) || (pgErr.Code != "40001" && pgErr.Code != "40P01") { // serialization_failure, deadlock_detected
		return err
	}
	return likes.Errorf(likes.ErrUnavailable, "the replica %v cancelled the read because of a conflict with recovery; %s: %w", r, conflictAdvice, pgErr)
}

const conflictAdvice = "on the replica, raise max_standby_streaming_delay or turn hot_standby_feedback on, and run the command again"
