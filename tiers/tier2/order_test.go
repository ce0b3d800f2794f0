package tier2_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier2"
)

// These tests check invariant C4 for spooled operations, with clock skews that the simulation does not cover.

func (r *rig) unlike(t *testing.T, e likes.Edge) likes.Result {
	t.Helper()
	res := r.Apply(t.Context(), []likes.Mutation{{Op: likes.Clear, Edge: e}})[0]
	require.NoError(t, res.Err)
	return res
}

// replayed returns once the spool is empty.
func (r *rig) replayed(t *testing.T) {
	t.Helper()
	for began := time.Now(); r.kept.Len() > 0; <-time.After(time.Millisecond) {
		require.Less(t, time.Since(began), time.Minute, "the spool is not replayed")
	}
}

// stored returns whether the primary has an edge as liked, once the spool is empty.
func (r *rig) stored(t *testing.T, e likes.Edge) bool {
	t.Helper()
	r.replayed(t)
	r.world.Mu.Lock()
	defer r.world.Mu.Unlock()
	return r.world.edges[e].Liked
}

func TestWhatIsIssuedStepsOverASpooledClockFarAhead(t *testing.T) {
	t.Parallel()
	e := likeOf(1, 1)
	t.Run("of an imported line", func(t *testing.T) {
		onRig(t, true, func(t *testing.T, r *rig) {
			imported := likes.Mutation{Op: likes.Set, Edge: e, Fixed: likes.ClockAt(time.Now().Add(time.Minute), 0)}
			require.NoError(t, r.Apply(t.Context(), []likes.Mutation{imported})[0].Err)
			r.like(t, likeOf(2, 2)) // measures the clock
			require.True(t, r.has(t, e).Liked)
			r.primary.set(true)
			require.Equal(t, likes.Accepted, r.unlike(t, e).Outcome)
			<-time.After(10 * time.Second)
			r.primary.set(false)
			r.like(t, e) // before the replay gets to the unlike
			require.True(t, r.stored(t, e))
		})
	})
	t.Run("of a promoted replica whose clock is behind", func(t *testing.T) {
		onRig(t, true, func(t *testing.T, r *rig) {
			r.like(t, likeOf(2, 2)) // measures the clock
			r.primary.set(true)
			<-time.After(10 * time.Minute)
			require.Equal(t, likes.Accepted, r.like(t, e).Outcome)
			require.NoError(t, r.clock.Measure(t.Context(), func(context.Context) (time.Time, error) { return time.Now().Add(-3 * time.Second), nil }))
			r.primary.set(false)
			r.unlike(t, e)
			require.False(t, r.stored(t, e))
		})
	})
}

// A write over a future clock inherits it and is acknowledged at once. The next spooled write would then have an
// earlier clock.
func TestAReplayPutsNoClockAheadOfTheTime(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, a *rig) {
		b := startRig(t, a.world, 1, nil)
		defer b.close(t)
		e := likeOf(1, 1)
		a.like(t, likeOf(2, 2)) // measures the clock
		a.cache.set(true)
		a.primary.set(true)
		<-time.After(40 * time.Minute) // its error grows to 0.5 s
		b.like(t, likeOf(3, 2))
		first := a.begin(t, likes.Mutation{Op: likes.Set, Edge: e})
		a.primary.set(false)
		a.replayed(t)
		a.like(t, likeOf(4, 2)) // measures the clock anew
		b.like(t, e)
		a.primary.set(true)
		require.Equal(t, likes.Accepted, a.unlike(t, e).Outcome)
		<-first
		a.primary.set(false)
		require.False(t, a.stored(t, e), "the unlike began after the other instance's like was acknowledged")
	})
}

// limited is a guard that gives a step the time of [breaker.CounterDBPolicy].
type limited struct{ breaker.Breaker }

func (l limited) Do(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, breaker.CounterDBPolicy().Timeout)
	defer cancel()
	return l.Breaker.Do(ctx, step)
}

func TestADoubtEndsWithItsStatementsTime(t *testing.T) {
	t.Parallel()
	simtest.Bubble(t, func(t *testing.T) {
		r := startRig(t, newWorld(1, "none", intact), 0, func(d *tier2.Deps, b *batch.Config) {
			d.PrimaryBreaker, b.FlushTimeout = limited{d.PrimaryBreaker}, 30*time.Second
		})
		defer r.close(t)
		r.like(t, likeOf(2, 2)) // measures the clock
		r.breaks.Store(true)
		began := time.Now()
		require.Equal(t, likes.Accepted, r.like(t, likeOf(1, 1)).Outcome)
		require.InDelta(t, breaker.CounterDBPolicy().Timeout, time.Since(began), float64(100*time.Millisecond))
	})
}

// hanging is a primary that takes commits and never answers.
type hanging struct{ tier2.Primary }

func (hanging) Commit(ctx context.Context, _ store.Commit, _ []store.Written) error {
	<-ctx.Done()
	return likes.ErrUncertain
}

func TestAClickThatHangsLosesToALaterOne(t *testing.T) {
	t.Parallel()
	for _, clicks := range [][2]likes.Op{{likes.Set, likes.Clear}, {likes.Clear, likes.Set}} {
		onRig(t, true, func(t *testing.T, healthy *rig) {
			hung := startRig(t, healthy.world, 1, func(d *tier2.Deps, _ *batch.Config) { d.Primary = hanging{d.Primary} })
			defer hung.close(t)
			e := likeOf(1, 1)
			first := hung.begin(t, likes.Mutation{Op: clicks[0], Edge: e})
			<-time.After(time.Second)
			require.NoError(t, healthy.Apply(t.Context(), []likes.Mutation{{Op: clicks[1], Edge: e}})[0].Err)

			spooled := (<-first)[0]
			require.Equal(t, likes.Accepted, spooled.Outcome)
			replay := likes.Mutation{Op: clicks[0], Edge: e, Fixed: spooled.Version.Clock}
			require.NoError(t, healthy.Apply(t.Context(), []likes.Mutation{replay})[0].Err)
			require.Equal(t, clicks[1] == likes.Set, healthy.stored(t, e))
		})
	}
}
