package app

import (
	"context"
	"sync/atomic"
	"time"

	"likectl/pkg/ladder"
	"likectl/pkg/store/postgres"
)

// proofEvery is the time between two questions how far the replica is.
const proofEvery = 250 * time.Millisecond

// followReplica returns a function that tells an instant such that the replica shows all
// that was committed until then; the zero time if none is known. The only proof of that
// is a place in the log that the primary had reached by then and the replica has
// replayed, on the same timeline: the age of its last commit says nothing while nobody
// writes. It is asked for until the tier closes.
func (t *Tier) followReplica(ctx context.Context, replica *postgres.Replica, primary *ladder.Backend) func() time.Time {
	var asOf atomic.Pointer[time.Time]
	t.opened.Go(ctx, "replica's place", func(ctx context.Context) {
		tick := time.NewTicker(proofEvery)
		defer tick.Stop()
		var end postgres.Place // what the primary had reached at
		var at time.Time       // zero: it has to be asked
		for {
			if at.IsZero() {
				now := time.Now()
				if primary.Do(ctx, func(ctx context.Context) (err error) { end, err = t.shared.LogEnd(ctx); return err }) == nil {
					at = now
				}
			}
			if !at.IsZero() {
				switch lag, err := replica.Lag(ctx); {
				case err != nil: // its guard's probe says so
				case lag.Promoted, lag.Replayed.Timeline != end.Timeline:
					at = time.Time{} // one of the two is in another history now, or both
				case lag.Replayed.Reached(end):
					proven := at
					asOf.Store(&proven)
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
