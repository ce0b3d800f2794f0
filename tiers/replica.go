package tiers

import (
	"context"
	"sync/atomic"
	"time"

	"likectl/pkg/ladder"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/tiers/tier2"
)

// replicaPollEvery is the interval for polling the replica's position.
const replicaPollEvery = 250 * time.Millisecond

// followReplica polls the replica until the tier closes. The returned function gives the time up to which the replica has
// all commits, or the zero time if unknown.
//
// To find that time, followReplica reads the primary's WAL position and waits for the replica to reach it on the same
// timeline. It does not use the age of the last replayed commit, because that age also grows while the primary is idle.
func (t *Tier) followReplica(ctx context.Context, replica *postgres.Replica, primary *ladder.Backend) func() time.Time {
	var asOf atomic.Pointer[time.Time]
	t.opened.Go(ctx, "replica's place", func(ctx context.Context) {
		tick := time.NewTicker(replicaPollEvery)
		defer tick.Stop()
		var end postgres.Place // a WAL position of the primary
		var at time.Time       // when end was read; zero if it must be read again
		for {
			if at.IsZero() {
				now := time.Now()
				if primary.Do(ctx, func(ctx context.Context) (err error) { end, err = t.stores.LogEnd(ctx); return err }) == nil {
					at = now
				}
			}
			if !at.IsZero() {
				switch lag, err := replica.Lag(ctx); {
				case err != nil: // the replica's health probe reports the failure
				case lag.Promoted, lag.Replayed.Timeline != end.Timeline:
					at = time.Time{} // a timeline changed, so the positions are not comparable
				case lag.Replayed.Reached(end):
					reachedAt := at
					asOf.Store(&reachedAt)
					at = time.Time{}
				}
			}
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	})
	return func() time.Time {
		if at := asOf.Load(); at != nil {
			return *at
		}
		return time.Time{}
	}
}

// guardReplica adds a circuit breaker for the replica, which serves reads while the primary is down.
func (t *Tier) guardReplica(replica *postgres.Replica) (err error) {
	t.replica, err = t.guard(ladder.BackendConfig{
		Name: "replica", Role: ladder.Replica, Policy: t.databasePolicy(),
		Means: "no effect while the primary is up; without both, reads return the last values cached in this process and in redis",
		Probe: func(ctx context.Context) error {
			lag, err := replica.Lag(ctx)
			if err == nil {
				t.behind.Store(int64(lag.Behind))
			}
			return err
		},
	})
	if err == nil {
		t.Standby, t.StandbyGuarded = replica, t.replica.Do
	}
	return err
}

// ReplicaLag returns how far the replica was behind when it was last probed.
func (t *Tier) ReplicaLag() time.Duration { return time.Duration(t.behind.Load()) }

// standby is a replica behind a circuit breaker, so that a hung replica does
// not delay requests.
type standby struct {
	replica *postgres.Replica
	do      func(context.Context, func(context.Context) error) error
}

var _ tier2.Replica = standby{}

func (s standby) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	return s.do(ctx, func(ctx context.Context) error { return s.replica.Counts(ctx, c, items, out) })
}

func (s standby) Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	return s.do(ctx, func(ctx context.Context) error { return s.replica.Registers(ctx, c, user, items, out) })
}

func (s standby) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) (page []likes.Member, err error) {
	err = s.do(ctx, func(ctx context.Context) error {
		page, err = s.replica.Likers(ctx, c, item, after, limit)
		return err
	})
	return page, err
}

func (s standby) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) (page []likes.Member, err error) {
	err = s.do(ctx, func(ctx context.Context) error {
		page, err = s.replica.LikedBy(ctx, c, user, after, limit)
		return err
	})
	return page, err
}
