package tiers

import (
	"context"
	"time"

	"likectl/pkg/base/clock"
	"likectl/pkg/store"
)

// closeClockEvery replaces tier1.ClockEvery at tiers where each like waits for twice the clock error. The shorter interval
// limits the drift between two readings to 0.4 ms.
const closeClockEvery = 2 * time.Second

// clockWarnEvery rate-limits the log message about an unreachable reference clock.
const clockWarnEvery = time.Minute

// followClock synchronizes clk with the database's clock until the tier closes. It does not wait for the first reading.
// Tier 1 can accept writes without that reading, because row locks determine the order of its operations.
func (t *Tier) followClock(ctx context.Context, clk *clock.Clock, edges store.Edges, every time.Duration) *clock.Clock {
	if len(t.stores.Databases) > 0 {
		clk.KeepIn(t.stores.Databases[0].Tables())
	}
	t.opened.Go(ctx, "clock", func(ctx context.Context) {
		var said time.Time
		warned := false
		read := func(ctx context.Context) (time.Time, error) {
			now, err := edges.Now(ctx)
			if err == nil && warned {
				warned = false
				t.log.Info("the reference clock answers again")
			}
			return now, err
		}
		clk.Follow(ctx, read, every, func(err error) {
			if now := time.Now(); now.Sub(said) >= clockWarnEvery {
				said = now
				warned = true
				t.log.Warn("reference clock not read; the last known offset stays in use", "error", err)
			}
		})
	})
	t.Clock = clk
	return clk
}
