package limits

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"likectl/pkg/access/ratelimit"
)

// Most calls come from a key whose quota is full, and Redis holds nothing for such a key. SET NX then stores what take.lua
// would, at a third of its cost. If the key exists after all, the script decides in a second round trip.

const (
	// maxIdleTTL is the longest life of a key for which SET NX is tried. Another instance is likely to have set a key that
	// lives longer.
	maxIdleTTL = 2 * time.Second
	// clockTTL is how long a reading of a node's clock is used.
	clockTTL = time.Second
)

// idleKeys predicts which keys Redis lacks, and tells the time there.
type idleKeys struct {
	client redis.UniversalClient
	began  time.Time
	// busy has keys that this process has seen lately: the high half of the hash, and the millisecond at which the key expires.
	busy [1 << 12]atomic.Uint64
	// clocks holds a *reading for each node's address.
	clocks sync.Map
}

// reading is a node's time, which it took after the question was asked. A time computed from it is never early, so no quota
// returns too soon.
type reading struct {
	micros int64
	asked  time.Time
}

func (k *idleKeys) node(ctx context.Context, key string) string {
	if cluster, ok := k.client.(*redis.ClusterClient); ok {
		if node, err := cluster.MasterForKey(ctx, key); err == nil {
			return node.Options().Addr
		}
	}
	return ""
}

func (k *idleKeys) millis(t time.Time) uint32 { return uint32(t.Sub(k.began).Milliseconds()) } //nolint:gosec // it may wrap

// used records that a key exists until its quota is full again.
func (k *idleKeys) used(o *op, u *ratelimit.Usage, now time.Time) {
	var life time.Duration
	for _, w := range u.Windows {
		life = max(life, w.Reset)
	}
	k.busy[o.hash%uint64(len(k.busy))].Store(o.hash>>32<<32 | uint64(k.millis(now.Add(life))+2))
}

// claim returns a command that charges one call if the key is idle, with the resulting usage. It returns nil if the script
// should decide.
func (k *idleKeys) claim(ctx context.Context, o *op, now time.Time) (_ *redis.Cmd, u ratelimit.Usage) {
	seen := k.busy[o.hash%uint64(len(k.busy))].Load()
	if o.Look || seen>>32 == o.hash>>32 && int32(uint32(seen)-k.millis(now)) > 0 { //nolint:gosec // the difference of wrapping times
		return nil, u
	}
	found, _ := k.clocks.Load(k.node(ctx, o.key))
	clock, _ := found.(*reading)
	if clock == nil || now.Sub(clock.asked) > clockTTL {
		return nil, u
	}
	state := strconv.AppendInt(make([]byte, 0, 64), clock.micros+now.Sub(clock.asked).Microseconds(), 10)
	var life time.Duration
	for i, l := range o.Limits {
		level, most := l.Window.Microseconds(), int64(l.Max)
		state = strconv.AppendInt(append(state, ' '), int64(l.Window/time.Second), 10)
		state = strconv.AppendInt(append(strconv.AppendInt(append(state, ':'), most, 10), ':'), level, 10)
		w := ratelimit.Standing{Remaining: l.AtOnce() - 1, Reset: time.Duration((level+most-1)/most) * time.Microsecond}
		if w.Remaining == 0 {
			w.Wait = w.Reset
		}
		u.Windows[i], life = w, max(life, w.Reset)
	}
	if life > maxIdleTTL {
		return nil, u
	}
	u.Allowed = true
	return redis.NewCmd(ctx, "set", o.key, state, "px", (life+time.Millisecond-1).Milliseconds()+1, "nx"), u
}
