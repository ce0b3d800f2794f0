package failover

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/tables"
)

// Replica reads from a replica, unless its follower refuses it or its circuit breaker is open.
type Replica struct {
	Follower
	Server  *postgres.Replica
	Breaker breaker.Breaker

	behind atomic.Int64
}

// Run is like [Follower.Run], and also holds each read's own server to the verdict.
func (r *Replica) Run(ctx context.Context) { r.run(ctx, r.Server.Require) }

// Usable reports whether the replica may be asked. A nil Replica may not.
func (r *Replica) Usable() bool { return r != nil && r.Breaker.Up() && r.Refusal() == nil }

// Probe is the breaker's health check. A refused replica counts as down, so that operators learn of it before an outage.
func (r *Replica) Probe(ctx context.Context) error {
	if err := r.Refusal(); errors.Is(err, errForbidden) {
		return err
	}
	lag, err := r.Server.Lag(ctx)
	if err != nil {
		return err
	}
	r.behind.Store(int64(lag.Behind))
	return r.Refusal()
}

// Behind returns the age of the last replayed commit at the last probe.
func (r *Replica) Behind() time.Duration { return time.Duration(r.behind.Load()) }

// Do runs a read of r.Server. It repeats a failed one once, because a promotion or a conflict with the replay cancels reads.
func (r *Replica) Do(ctx context.Context, read func(context.Context) error) error {
	if err := r.Refusal(); err != nil {
		return err
	}
	var elsewhere error
	err := r.Breaker.Do(ctx, func(ctx context.Context) error {
		err := read(ctx)
		if errors.Is(err, tables.ErrElsewhere) {
			elsewhere = err // the server is healthy
			return nil
		}
		if errors.Is(err, likes.ErrUnavailable) && ctx.Err() == nil {
			return read(ctx)
		}
		return err
	})
	return cmp.Or(err, elsewhere)
}

// Counts calls [postgres.Replica.Counts].
func (r *Replica) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	return r.Do(ctx, func(ctx context.Context) error { return r.Server.Counts(ctx, c, items, out) })
}

// MixedCounts calls [postgres.Replica.MixedCounts].
func (r *Replica) MixedCounts(ctx context.Context, keys []store.Key, out []store.CountRow) error {
	return r.Do(ctx, func(ctx context.Context) error { return r.Server.MixedCounts(ctx, keys, out) })
}

// Registers calls [postgres.Replica.Registers].
func (r *Replica) Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	return r.Do(ctx, func(ctx context.Context) error { return r.Server.Registers(ctx, c, user, items, out) })
}

// MixedRegisters calls [postgres.Replica.MixedRegisters].
func (r *Replica) MixedRegisters(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	return r.Do(ctx, func(ctx context.Context) error { return r.Server.MixedRegisters(ctx, edges, out) })
}

// Likers calls [postgres.Replica.Likers].
func (r *Replica) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) (members []likes.Member, err error) {
	err = r.Do(ctx, func(ctx context.Context) error {
		members, err = r.Server.Likers(ctx, c, item, after, limit)
		return err
	})
	return members, err
}

// LikedBy calls [postgres.Replica.LikedBy].
func (r *Replica) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) (members []likes.Member, err error) {
	err = r.Do(ctx, func(ctx context.Context) error {
		members, err = r.Server.LikedBy(ctx, c, user, after, limit)
		return err
	})
	return members, err
}

// LatestLikers calls [postgres.Replica.LatestLikers].
func (r *Replica) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) (pages [][]likes.Member, err error) {
	err = r.Do(ctx, func(ctx context.Context) error {
		pages, err = r.Server.LatestLikers(ctx, c, items, after, limit)
		return err
	})
	return pages, err
}

// LatestLikes calls [postgres.Replica.LatestLikes].
func (r *Replica) LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) (page []likes.Member, err error) {
	err = r.Do(ctx, func(ctx context.Context) error {
		page, err = r.Server.LatestLikes(ctx, c, user, of, after, limit)
		return err
	})
	return page, err
}

// Preload calls [postgres.Replica.Preload].
func (r *Replica) Preload(ctx context.Context, q store.PreloadQuery) (rows store.PreloadRows, err error) {
	err = r.Do(ctx, func(ctx context.Context) error {
		rows, err = r.Server.Preload(ctx, q)
		return err
	})
	return rows, err
}

// SlotMap calls [postgres.Replica.SlotMap].
func (r *Replica) SlotMap(ctx context.Context) (m store.SlotMap, epoch likes.Epoch, err error) {
	err = r.Do(ctx, func(ctx context.Context) error {
		m, epoch, err = r.Server.SlotMap(ctx)
		return err
	})
	return m, epoch, err
}
