package tier3_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/tiers/tier3"
)

// With the fault "burst", each edge costs the databases time, and crowds like one item faster than it is counted. Reads are
// then skipped, and the log has a long backlog. With "blackout", both instances also lose the cache for a moment. With
// "feeds", a whole crowd returns at once.
var burstFaults = []faults{"burst", "burst+blackout", "burst+feeds", "burst+clicks", "burst+all"}

const (
	noSkip         variant = "a like queues behind a slow read"
	endlessSkips   variant = "reads are skipped however long the backlog is"
	pacedBacklog   variant = "reads take turns during a backlog"
	guessInLag     variant = "a lenient read guesses during a backlog"
	longWindows    variant = "windows grow however long they take"
	noRest         variant = "a lane reads again at once after a burst"
	endlessFetches variant = "any number of feeds read the database during a backlog"
)

const (
	crowdItem     = 98
	crowdSize     = 120
	returning     = tier3.MaxFetchesInLag // more at a time may be paced
	diskReadTime  = 6 * time.Millisecond
	diskWriteTime = 2 * time.Millisecond
)

// waitForDisk delays a statement during a burst. An instance's node remembers the statement of a crowd.
func (k *node) waitForDisk(ctx context.Context, edges int, each time.Duration) {
	k.Mu.Lock()
	slow := k.On("burst") && !k.Calm
	took := time.Duration(edges) * each
	if slow && edges >= small.Read.MaxBatch {
		k.crowdReadFrom = time.Now()
		k.crowdReadTo = time.Now().Add(took)
	}
	k.Mu.Unlock()

	if slow {
		_ = retry.Sleep(ctx, took) // the statement reports the context's error
	}
}

// onlyBurst reports whether nothing but the burst can degrade an answer.
func (r *run) onlyBurst() bool { return r.Faults == "burst" }

func (r *run) judgeWindow(_ int, _ tier3.WindowStats, took time.Duration, _ error) {
	if r.onlyBurst() && took > bound {
		r.Wrong("a window outlasts its heartbeat")
	}
}

// burst starts a crowd, a user who comes while its read runs, and one who comes just after.
func (r *run) burst(ctx context.Context) {
	a, b := r.apis[0], r.apis[1]
	if r.rng.IntN(2) == 0 {
		a, b = b, a
	}
	crowd := make([]likes.Mutation, crowdSize+1)
	for i := range crowd {
		r.clickers++
		crowd[i] = likes.Mutation{Op: likes.Set, Edge: edgeOf(crowdItem, r.clickers)}
	}
	latecomer := crowd[crowdSize].Edge
	blackout := r.On("blackout") && r.rng.IntN(10) == 0

	r.calls.Go(func() { r.likeAndReturn(ctx, a, b, crowd[:crowdSize]) })
	r.calls.Go(func() {
		<-time.After(250 * time.Millisecond)
		if blackout {
			r.likeInBlackout(ctx, a, b, latecomer)
		} else {
			r.likeBehindCrowd(ctx, a, latecomer)
		}
	})
	if r.onlyBurst() {
		r.clickers++
		straggler := edgeOf(crowdItem, r.clickers)
		r.calls.Go(func() {
			<-time.After(crowdSize*diskReadTime + 100*time.Millisecond)
			r.likeBehindCrowd(ctx, a, straggler)
		})
	}
}

// likeAndReturn sends a crowd's likes. Some of its users later look for theirs on the other instance.
func (r *run) likeAndReturn(ctx context.Context, a, b *instance, crowd []likes.Mutation) {
	results := a.service.Apply(ctx, crowd)
	if r.Faults == "burst+feeds" {
		r.returnAtOnce(ctx, b, crowd)
	}
	if !r.onlyBurst() {
		return
	}

	<-time.After(4 * time.Second)
	for i, m := range crowd[:returning] {
		r.calls.Go(func() {
			own := b.ownLike(ctx, m.Edge)
			if results[i].Err == nil && (own.Err != nil || !own.Liked) {
				r.Wrong("a backlog hides an own like")
			}
		})
		<-time.After(2 * time.Millisecond)
	}
}

// returnAtOnce lets all users of a crowd look for their likes. While the log has a backlog, only a few may reach the database.
func (r *run) returnAtOnce(ctx context.Context, k *instance, crowd []likes.Mutation) {
	<-time.After(4 * time.Second)
	r.Mu.Lock()
	lagging := r.backlogOf(crowd[0].Edge) > bound+time.Second
	r.Mu.Unlock()
	if !lagging {
		return
	}

	for _, m := range crowd {
		r.calls.Go(func() { k.ownLike(ctx, m.Edge) })
	}
}

// readForFeed takes the time of a feed's statement for the crowd's item, and judges how many of them run at once.
func (k *node) readForFeed(ctx context.Context, items []likes.Item) {
	if k.Faults != "burst+feeds" || items[0].ID != crowdItem {
		return
	}
	defer k.feedReads.Add(-1)
	if k.feedReads.Add(1) > crowdSize/4 {
		k.Wrong("feeds pile up at a database in a backlog")
	}
	k.waitForDisk(ctx, len(items), diskReadTime)
}

func (k *instance) ownLike(ctx context.Context, e likes.Edge) likes.Membership {
	return k.service.Has(likes.Lenient(ctx), e.Counter, e.User, []likes.Item{e.Item}, nil)[0]
}

// likeBehindCrowd judges whether a like has skipped its read when it should.
func (r *run) likeBehindCrowd(ctx context.Context, k *instance, e likes.Edge) {
	const margin = 1500 * time.Millisecond // for the age of the heartbeats
	r.Mu.Lock()
	behindSlowRead := time.Since(k.crowdReadFrom) > 210*time.Millisecond && time.Now().Before(k.crowdReadTo)
	afterSlowRead := time.Now().After(k.crowdReadTo) && time.Since(k.crowdReadTo) < time.Second
	lag := r.backlogOf(e)
	r.Mu.Unlock()

	began := time.Now()
	result := k.like(ctx, e)
	skipped := result.Logged && time.Since(began) < 500*time.Millisecond
	if skipped {
		r.Called("skipped")
	}

	switch {
	case !r.onlyBurst():
	case behindSlowRead && lag < tier3.MaxSkipLag-margin && !skipped:
		r.Wrong("a like waits behind a slow read")
	case afterSlowRead && lag > time.Second+margin && lag < tier3.MaxSkipLag-margin && !skipped:
		r.Wrong("a lane does not rest after a slow read")
	case skipped && lag > tier3.MaxSkipLag+margin:
		r.Wrong("a read is skipped despite a long backlog")
	}
}

// backlogOf returns the age of the oldest record that an edge's partition has not applied.
func (r *run) backlogOf(e likes.Edge) time.Duration {
	partition := r.layout().Partition(e)
	next := r.dbs[r.slots.Database(e.Item)].shares[partition].Next
	if log := r.logs[partition]; next < int64(len(log)) {
		return time.Since(log[next].Time)
	}
	return 0
}

// awaitBacklog waits until the crowds' likes are applied, or for two minutes.
func (r *run) awaitBacklog() {
	for range 120 {
		<-time.After(time.Second)
		r.Mu.Lock()
		lag := r.backlogOf(edgeOf(crowdItem, 1))
		r.Mu.Unlock()
		if lag == 0 {
			return
		}
	}
}

// likeInBlackout likes while no instance reaches the cache. The other instance must not deny that like later.
func (r *run) likeInBlackout(ctx context.Context, a, b *instance, e likes.Edge) {
	r.Mu.Lock()
	a.Cut = time.Now().Add(2 * time.Second)
	b.Cut = a.Cut
	r.Mu.Unlock()
	if a.like(ctx, e).Err != nil {
		return
	}

	for range 4 {
		<-time.After(4 * time.Second)
		if own := b.ownLike(ctx, e); own.Err == nil && !own.Liked {
			r.Wrong("a lenient read denies a like that the cache has missed")
		}
	}
}

func TestBurstsSkipReadsInTheSimulation(t *testing.T) {
	t.Parallel()
	require.Positive(t, simulate(t, 1, "burst", intact, 3).Calls["skipped"])
}

func TestHeldReadsDoNotLimitLikes(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		<-time.After(2 * time.Second) // the instance learns that the log is applied
		b.Mu.Lock()
		b.hang = time.Now().Add(time.Minute)
		b.Mu.Unlock()

		sent := 3 * small.Read.MaxQueue
		var logged atomic.Int64
		var users sync.WaitGroup
		for user := range sent {
			users.Go(func() {
				op := []likes.Op{likes.Set, likes.Clear}[user%2]
				if r := b.try(t.Context(), op, edgeOf(1, likes.UserID(1+user))); r.Outcome == likes.Accepted && r.Logged {
					logged.Add(1)
				}
			})
			<-time.After(time.Millisecond)
		}
		users.Wait()
		require.EqualValues(t, sent, logged.Load())
	})
}

func TestAnImportKeepsItsReadInABurst(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		<-time.After(2 * time.Second)
		b.Mu.Lock()
		b.dbs[0].erased = []likes.UserID{7}
		b.hang = time.Now().Add(500 * time.Millisecond)
		b.Mu.Unlock()

		var slow sync.WaitGroup
		defer slow.Wait()
		slow.Go(func() { b.try(t.Context(), likes.Set, edgeOf(1, 1)) })
		<-time.After(300 * time.Millisecond)
		require.Equal(t, likes.Accepted, b.do(likes.Set, edgeOf(1, 2)).Outcome)

		erased := likes.Mutation{Op: likes.Set, Edge: edgeOf(1, 7), Fixed: b.clock.Now()}
		require.Equal(t, likes.Superseded, b.Apply(t.Context(), []likes.Mutation{erased})[0].Outcome)
	})
}

func TestALaneRestsAfterABurstWhileItsDatabaseLags(t *testing.T) {
	t.Parallel()
	for edges, want := range map[int]likes.Outcome{1: likes.Changed, 20: likes.Accepted} {
		onBench(t, false, func(t *testing.T, b *bench) {
			<-time.After(2 * time.Second)
			b.do(likes.Set, edgeOf(1, 1)) // nothing applies it
			<-time.After(2 * time.Second)

			slow := make([]likes.Mutation, edges)
			for i := range slow {
				slow[i] = likes.Mutation{Op: likes.Set, Edge: edgeOf(1, likes.UserID(100+i))}
			}
			b.Mu.Lock()
			b.hang = time.Now().Add(300 * time.Millisecond)
			b.Mu.Unlock()
			b.Apply(t.Context(), slow)

			<-time.After(time.Second)
			require.Equal(t, want, b.do(likes.Set, edgeOf(1, 2)).Outcome, "after a slow read of %d edges", edges)
			b.apply()
			<-time.After(3 * time.Second)
			require.Equal(t, likes.Changed, b.do(likes.Set, edgeOf(1, 3)).Outcome, "once the database has caught up")
		})
	}
}

func TestFeedsInABacklogDoNotPileUpAtTheDatabase(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		<-time.After(5 * time.Second)
		b.tellApplied(time.Now().Add(-4 * time.Second))
		b.Mu.Lock()
		b.hang = time.Now().Add(time.Second)
		b.Mu.Unlock()

		const sent = 50
		var answered atomic.Int64
		var feeds sync.WaitGroup
		for user := range likes.UserID(sent) {
			feeds.Go(func() {
				item := edgeOf(1, 1).Item
				if b.Has(likes.Lenient(t.Context()), likes.Likes, 1+user, []likes.Item{item}, nil)[0].Err == nil {
					answered.Add(1)
				}
			})
			<-time.After(time.Millisecond)
		}
		feeds.Wait()
		require.EqualValues(t, tier3.MaxFetchesInLag+1, answered.Load(), "the direct reads, and the first that takes a turn")
	})
}
