package tier3_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
)

// timeouts is the number of requests to the cache that are still to fail.
type timeouts struct{ atomic.Int64 }

func (t *timeouts) next() bool { return t.Add(-1) >= 0 }

type slowRecents struct {
	store.Recents
	left *timeouts
}

func (r slowRecents) Note(ctx context.Context, keys []store.CacheKey, values []store.CacheValue, out []error) {
	if !r.left.next() {
		r.Recents.Note(ctx, keys, values, out)
		return
	}
	for i := range out {
		out[i] = simtest.Down("the cache")
	}
}

// tableOfHeartbeats renames the interface, whose field would otherwise clash with its method Heartbeats.
type tableOfHeartbeats interface{ store.Heartbeats }

type slowHeartbeatReads struct {
	tableOfHeartbeats
	left *timeouts
}

func (h slowHeartbeatReads) Heartbeats(ctx context.Context) ([]store.Heartbeat, error) {
	if h.left.next() {
		return nil, simtest.Down("the cache")
	}
	return h.tableOfHeartbeats.Heartbeats(ctx)
}

func TestOneTimeoutOfTheCacheDoesNotHideOwnLikesInABacklog(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		writes, polls int64
		unknown       bool
	}{
		"one write":  {writes: 1},
		"one poll":   {polls: 1},
		"two writes": {writes: 2, unknown: true},
		"two polls":  {polls: 2, unknown: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var writes, polls timeouts
			slowCache := func(b *tier3.Backends, _ *tier3.Own) {
				b.Recents = slowRecents{b.Recents, &writes}
				b.Heartbeats = slowHeartbeatReads{b.Heartbeats, &polls}
			}

			onBench(t, false, func(t *testing.T, b *bench) {
				applied := time.Now()
				b.do(likes.Set, edgeOf(1, 3)) // nothing applies it
				<-time.After(10 * time.Second)
				b.tellApplied(applied)

				writes.Store(c.writes)
				polls.Store(c.polls)
				b.do(likes.Set, edgeOf(1, 1))
				<-time.After(time.Second)

				bystander := edgeOf(1, 2)
				own := b.Has(likes.Lenient(t.Context()), bystander.Counter, bystander.User, []likes.Item{bystander.Item}, nil)[0]
				require.Equal(t, c.unknown, own.Err != nil, "%v", own.Err)
			}, slowCache)
		})
	}
}
