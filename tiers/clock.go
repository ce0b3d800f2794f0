package tiers

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"time"

	"likectl/pkg/clock"
	"likectl/pkg/store"
)

// clockEvery is how often the process reads the reference clock, which is the first database's clock. At 200 ppm of
// drift, the error bound of the local clock grows by 2 ms between two readings.
const clockEvery = 10 * time.Second

// closeClockEvery replaces clockEvery at tiers where each like waits for twice the clock error. The shorter interval
// limits the drift between two readings to 0.4 ms.
const closeClockEvery = 2 * time.Second

// clockWarnEvery rate-limits the log message about an unreachable reference clock.
const clockWarnEvery = time.Minute

// followClock synchronizes clk with the database's clock until the tier closes. It does not wait for the first reading.
// Tier 1 can accept writes without that reading, because row locks determine the order of its operations.
func (t *Tier) followClock(ctx context.Context, clk *clock.Clock, edges store.Edges, every time.Duration) *clock.Clock {
	t.opened.Go(ctx, "clock", func(ctx context.Context) {
		var said time.Time
		clk.Follow(ctx, edges.Now, every, func(err error) {
			if now := time.Now(); now.Sub(said) >= clockWarnEvery {
				said = now
				t.log.Warn("reference clock not read; the last known offset stays in use", "error", err)
			}
		})
	})
	t.Clock = clk
	return clk
}

// instanceID returns a random id, which becomes part of each timestamp that this instance assigns. The id has 3 bits for
// the region, which are 0, and 9 random bits.
//
// At tiers 1 and 2, two instances may safely have the same id, because the database raises a write's timestamp above the
// timestamp in the edge's row. Higher tiers order operations by timestamp alone, and lease a unique id instead (package
// instanceid).
func instanceID() uint16 {
	var b [2]byte
	_, _ = rand.Read(b[:])                             // never fails (crypto/rand)
	return max(1, binary.BigEndian.Uint16(b[:])&0x1ff) // id 0 is reserved for the clocks of imported operations
}
