package tier3_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/admission"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
)

// With the fault "clicks", users also click twice, vote both ways at once and exceed their limit. Each of these shortcuts
// would save a like some time, and gives one of them a wrong result.
const (
	noStatement variant = "a first like trusts the filter without the database's offset"
	lateRecents variant = "recents are written after the response"
	lateLimit   variant = "the rate limit runs beside the append"
	votesApart  variant = "the parts of a vote get their timestamps separately"
	shortTTL    variant = "recents expire soon, stored or not"
)

// appliedTTL is how long recents stay once their edges are stored.
const appliedTTL = 200 * time.Millisecond

// shorten is [tier3.Backends.Stored].
func (k *node) shorten(_ context.Context, writes []store.Write) {
	if !k.On("clicks") {
		return
	}
	writes = slices.Clone(writes)
	_ = k.Ask("note", func(q *simtest.Master) {
		for _, w := range writes {
			if x := k.At(q, q.Recents, w.Edge); x.Value != nil && x.Value.Version <= int64(w.Clock) {
				x.Until = time.Now().Add(appliedTTL)
			}
		}
	})
}

// recents is the simulated cache of recent operations, with the run's shortcut.
type recents struct {
	simtest.Recents
	k *node
}

func (r recents) Note(ctx context.Context, keys []store.CacheKey, values []store.CacheValue, out []error) {
	if r.k.broken == lateRecents {
		time.AfterFunc(200*time.Millisecond, func() { r.Recents.Note(ctx, keys, values, make([]error, len(keys))) })
		return
	}
	r.Recents.Note(ctx, keys, values, out)
	for i := 0; r.k.broken == shortTTL && i < len(keys); i++ {
		r.k.shorten(ctx, []store.Write{{Edge: keys[i], Clock: likes.MaxClock}})
	}
}

// click starts what one new user does on two instances.
func (r *run) click(ctx context.Context) {
	r.clickers++
	e, a, b := edgeOf(99, r.clickers), r.apis[0], r.apis[1]
	switch gap := time.Duration(r.rng.Int64N(int64(2*time.Second)) * r.rng.Int64N(2)); r.rng.IntN(4) {
	case 0:
		r.calls.Go(func() { r.overTheLimit(ctx, a, e) })
	case 1:
		if gap == 0 {
			b = a
		}
		r.calls.Go(func() { r.voteBothWays(ctx, a, b, e) })
	default:
		r.calls.Go(func() { r.clickTwice(ctx, a, b, e, gap) })
	}
}

func (k *instance) like(ctx context.Context, e likes.Edge) likes.Result {
	return k.service.Apply(ctx, []likes.Mutation{{Op: likes.Set, Edge: e}})[0]
}

func (r *run) clickTwice(ctx context.Context, a, b *instance, e likes.Edge, gap time.Duration) {
	if a.like(ctx, e).Outcome != likes.Changed {
		return
	}
	<-time.After(gap)
	r.Mu.Lock()
	stored := r.dbs[r.slots.Database(e.Item)].edges[e].Liked
	r.Mu.Unlock()
	forgets := slices.ContainsFunc([]string{"evict", "flush", "failover", "cut", "lost", "stall", "crash"}, r.On)
	if b.like(ctx, e).Outcome == likes.Changed && (stored || !forgets) {
		r.Wrong("a second click is answered as a first")
	}
}

func (r *run) overTheLimit(ctx context.Context, k *instance, e likes.Edge) {
	limited := admission.WithCheck(ctx, func() error { k.Pause("op"); return errors.New("over the limit") })
	if r.broken != lateLimit {
		ctx = limited
	}
	k.like(ctx, e)
	refused := admission.Check(limited) != nil
	r.Mu.Lock()
	defer r.Mu.Unlock()
	if refused && len(r.sent(e)) > 0 {
		r.Wrong("a refused like is stored")
	}
}

func (r *run) voteBothWays(ctx context.Context, a, b *instance, up likes.Edge) {
	down := up
	down.Counter = likes.Saves
	var votes sync.WaitGroup
	var results [2][2]likes.Result
	for n, k := range []*instance{a, b} {
		ms := []likes.Mutation{{Op: likes.Set, Edge: up}, {Op: likes.Clear, Edge: down}}
		if up, down = down, up; r.broken != votesApart {
			votes.Go(func() { copy(results[n][:], k.service.Apply(ctx, ms)) })
			continue
		}
		for i := range ms {
			votes.Go(func() { results[n][i] = k.service.Apply(ctx, ms[i:i+1])[0] })
		}
	}
	votes.Wait()
	stands := func(n int) bool { return results[n][0].Version.Clock > results[1-n][1].Version.Clock }
	if errors.Join(results[0][0].Err, results[0][1].Err, results[1][0].Err, results[1][1].Err) == nil && stands(0) && stands(1) {
		r.Wrong("of two votes, both stand") // the manual allows that neither does
	}
}

// The downvote sees only one part of a concurrent upvote, whose timestamp is later than its own.
func TestAVoteThatSeesHalfOfAnotherReplacesIt(t *testing.T) {
	t.Parallel()
	simtest.Bubble(t, func(t *testing.T) {
		r := newRun(1)
		r.world = newWorld(1, "none", intact, 1)
		r.boot(t, 0)
		r.hire(t, 0)
		<-time.After(rest)
		k, up, down := r.apis[0], edgeOf(1, 1), edgeOf(1, 1)
		down.Counter = likes.Saves
		apply := func(ms ...likes.Mutation) {
			for _, result := range k.service.Apply(t.Context(), ms) {
				require.NoError(t, result.Err)
			}
		}
		later := likes.ClockAt(time.Now().Add(time.Second), 9)
		apply(likes.Mutation{Op: likes.Clear, Edge: down, Fixed: later})
		apply(likes.Mutation{Op: likes.Set, Edge: down}, likes.Mutation{Op: likes.Clear, Edge: up})
		apply(likes.Mutation{Op: likes.Set, Edge: up, Fixed: later})
		k.quit(t.Context())
		r.fire(t, r.aggs[0])
		r.ends.Wait()
		edges, _ := r.logged()
		require.Equal(t, []bool{true, false}, []bool{edges[down].Liked, edges[up].Liked})
	})
}

func TestARepeatDelaysNoFirstLike(t *testing.T) {
	t.Parallel()
	simtest.Bubble(t, func(t *testing.T) {
		r := newRun(1)
		r.world = newWorld(1, "none", intact, 1)
		r.splitUp()
		r.boot(t, 0)
		r.hire(t, 0)
		k := r.apis[0]
		<-time.After(rest) // the filters are built
		require.NoError(t, k.like(t.Context(), edgeOf(1, 1)).Err)
		<-time.After(time.Second)

		const slow = 400 * time.Millisecond
		r.split.readDelay.Store(int64(slow))
		for user := range likes.UserID(5) {
			r.calls.Go(func() {
				began := time.Now()
				first := k.like(t.Context(), edgeOf(1, user+1)).Outcome == likes.Changed
				if took := time.Since(began); first != (user > 0) || first != (took < slow) {
					t.Errorf("user %d: a first like %t, after %v", user+1, first, took)
				}
			})
			<-time.After(time.Duration(user) * 20 * time.Millisecond)
		}
		r.calls.Wait()
		k.quit(t.Context())
		r.fire(t, r.aggs[0])
		r.ends.Wait()
		r.split.close(t.Context())
	})
}
