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

// closeClockEvery is how often it is where every like waits for twice the bound: 0.4 ms
// of drift.
const closeClockEvery = 2 * time.Second

// clockSaidEvery is the least time between two lines of the log on a reference that does not
// answer: while a database is away it is asked every second or two.
const clockSaidEvery = time.Minute

// followClock has a clock follow the store's, by a reading every so often, until the tier
// closes. Tier 1 is right with any clock (the row orders the operations), so it does not
// wait for the first reading.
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
