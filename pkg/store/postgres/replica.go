package postgres

import (
	"context"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Replica reads from a standby; [Replica.Lag] reports how stale the standby is. While the lag is small, the Replica
// serves requests that carry no version token. It is also a fallback while the primary is down. It keeps working if the
// standby is promoted.
type Replica struct{ s *Store }

// OpenReplica connects to a standby, which must have the current schema. It ignores Config.Writers and Config.Cached.
// With Config.Late, it connects in the background, and keeps its pool full. The caller must close the replica.
func OpenReplica(ctx context.Context, c Config) (*Replica, error) {
	c.Writers, c.Cached = 0, false
	s, err := open(ctx, c, true)
	if err != nil {
		return nil, err
	}
	return &Replica{s: s}, nil
}

// Close waits for the calls in flight and closes all connections.
func (r *Replica) Close() error { return r.s.Close() }

// String names the database: host, port and name, never user or password.
func (r *Replica) String() string { return r.s.place }

// Counts behaves like [store.Edges.Counts].
func (r *Replica) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	return r.s.Counts(ctx, c, items, out)
}

// Registers behaves like [store.Edges.Registers].
func (r *Replica) Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	return r.s.Registers(ctx, c, user, items, out)
}

// MixedCounts implements [store.MixedReader].
func (r *Replica) MixedCounts(ctx context.Context, keys []store.Key, out []store.CountRow) error {
	return r.s.MixedCounts(ctx, keys, out)
}

// MixedRegisters implements [store.MixedReader].
func (r *Replica) MixedRegisters(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	return r.s.MixedRegisters(ctx, edges, out)
}

// Preload implements [store.Preloader].
func (r *Replica) Preload(ctx context.Context, q store.PreloadQuery) (store.PreloadRows, error) {
	return r.s.Preload(ctx, q)
}

// SlotMap behaves like [Store.SlotMap].
func (r *Replica) SlotMap(ctx context.Context) (store.SlotMap, likes.Epoch, error) {
	return r.s.SlotMap(ctx)
}

// RequireLayout behaves like [Store.RequireLayout].
func (r *Replica) RequireLayout() { r.s.RequireLayout() }

// Likers behaves like [store.Edges.Likers].
func (r *Replica) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error) {
	return r.s.Likers(ctx, c, item, after, limit)
}

// LikedBy behaves like [store.Edges.LikedBy].
func (r *Replica) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error) {
	return r.s.LikedBy(ctx, c, user, after, limit)
}

// LatestLikers behaves like [Store.LatestLikers].
func (r *Replica) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	return r.s.LatestLikers(ctx, c, items, after, limit)
}

// LatestLikes behaves like [Store.LatestLikes].
func (r *Replica) LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	return r.s.LatestLikes(ctx, c, user, of, after, limit)
}

// Facts behaves like [store.Catalog.Facts].
func (r *Replica) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []visibility.Facts) error {
	return r.s.Facts(ctx, viewer, items, out)
}

// Blocked behaves like [store.Catalog.Blocked].
func (r *Replica) Blocked(ctx context.Context, viewer likes.UserID, users []likes.UserID, out []bool) error {
	return r.s.Blocked(ctx, viewer, users, out)
}

// Restricts behaves like [store.Catalog.Restricts].
func (r *Replica) Restricts(ctx context.Context) (bool, error) { return r.s.Restricts(ctx) }

// Place is a WAL position (LSN) with its timeline. After a promotion, the old
// and new primaries can write different data at the same LSN, so LSNs alone are
// not comparable.
type Place struct{ Timeline, Bytes int64 }

// Reached reports whether a server at position p has all WAL up to the given position. It returns false if the
// timelines differ; read the primary's position again in that case.
func (p Place) Reached(end Place) bool { return p.Timeline == end.Timeline && p.Bytes >= end.Bytes }

// Lag is how far a replica is behind.
type Lag struct {
	// Replayed is the replica's WAL position. The only way to prove that the replica is current is to compare Replayed
	// with a position from [Store.LogEnd]. If the role lacks pg_read_all_stats, the timeline may be out of date for
	// minutes after a promotion.
	Replayed Place
	// Behind is the age of the last replayed commit, by the replica's clock. It is 0 if the server is not a
	// standby or has replayed no commit since it started. It grows while the primary is idle, even though
	// nothing is missing.
	Behind time.Duration
	// CaughtUp means that a primary is connected and all WAL received from it has been replayed. A network that
	// drops packets leaves this true until the server's wal_receiver_timeout.
	CaughtUp bool
	// Promoted means that the server is no longer a standby.
	Promoted bool
}

const (
	// writtenSQL is the position up to which a primary has written the WAL. At the end of a page, that may lie inside a
	// record, which no standby can replay until the rest is flushed. Taking a transaction id causes that flush.
	writtenSQL = `(select case when mod(bytes, current_setting('wal_block_size')::int) = 0 then bytes + 0 * txid_current() else bytes end
	from pg_wal_lsn_diff(pg_current_wal_lsn(), '0/0') as bytes)::bigint`

	walBytesSQL = "case when pg_is_in_recovery() then coalesce(pg_wal_lsn_diff(pg_last_wal_replay_lsn(), '0/0'), 0)::bigint else " + writtenSQL + " end"

	// walPlaceSQL selects the [Place] up to which a server has written or replayed the WAL.
	walPlaceSQL = timelineSQL + ", " + walBytesSQL

	lagSQL = `
select ` + walPlaceSQL + `,
	case when pg_is_in_recovery() then coalesce(extract(epoch from clock_timestamp() - pg_last_xact_replay_timestamp()) * 1000000, 0) else 0 end::bigint,
	not pg_is_in_recovery() or (exists(select from pg_stat_wal_receiver)
		and coalesce(pg_last_wal_receive_lsn() <= pg_last_wal_replay_lsn(), false)),
	not pg_is_in_recovery()`

	logEndSQL = "select " + timelineSQL + ", " + writtenSQL
)

// Lag asks the replica how far behind it is.
func (r *Replica) Lag(ctx context.Context) (Lag, error) {
	ctx, cancel := context.WithTimeout(ctx, r.s.timeout)
	defer cancel()
	var lag Lag
	var micros int64
	err := r.s.pool.QueryRow(ctx, lagSQL).Scan(&lag.Replayed.Timeline, &lag.Replayed.Bytes, &micros, &lag.CaughtUp, &lag.Promoted)
	if err != nil {
		return Lag{}, r.s.readErr("read the replica's lag", err)
	}
	lag.Behind = time.Duration(max(micros, 0)) * time.Microsecond
	return lag, nil
}

// LogEnd returns the end of the primary's WAL. A replica that has reached this position has every commit made
// before the call.
func (s *Store) LogEnd(ctx context.Context) (end Place, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	if err := s.pool.QueryRow(ctx, logEndSQL).Scan(&end.Timeline, &end.Bytes); err != nil {
		return Place{}, s.readErr("read the end of the log", err)
	}
	return end, nil
}
