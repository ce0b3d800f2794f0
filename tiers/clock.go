package tiers

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"time"

	"likectl/pkg/clock"
	"likectl/pkg/store"
)

// clockEvery is how often the reference clock is read. At 200 ppm of drift the
// bound grows by 2 ms in between.
const clockEvery = 10 * time.Second

// closeClockEvery replaces clockEvery at tiers where each like waits for twice the clock error. It allows 0.4 ms of
// drift.
const closeClockEvery = 2 * time.Second

// clockSaidEvery rate-limits the log message about an unreachable reference clock.
const clockSaidEvery = time.Minute

// followClock synchronizes a clock with the store's until the tier closes. It does not wait for the first reading,
// because at tier 1 the row lock orders operations.
func (t *Tier) followClock(ctx context.Context, clk *clock.Clock, edges store.Edges, every time.Duration) *clock.Clock {
	t.opened.Go(ctx, "clock", func(ctx context.Context) {
		var said time.Time
		clk.Follow(ctx, edges.Now, every, func(err error) {
			if now := time.Now(); now.Sub(said) >= clockSaidEvery {
				said = now
				t.log.Warn("reference clock not read; the last known offset stays in use", "error", err)
			}
		})
	})
	t.Clock = clk
	return clk
}

// instanceID draws the id that this instance's clocks carry: region 0 (3 bits)
// and 9 random bits. At tiers 1 and 2 two instances with one id do no harm, because the
// row makes every stored clock unique; tiers that order by clock alone lease it (package instanceid).
func instanceID() uint16 {
	var b [2]byte
	_, _ = rand.Read(b[:])                             // never fails (crypto/rand)
	return max(1, binary.BigEndian.Uint16(b[:])&0x1ff) // 0 marks an imported clock
}
