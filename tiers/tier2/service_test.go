package tier2_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/tier2"
)

// switchable is a guard that the test turns.
type switchable struct {
	mu   sync.Mutex
	down bool
}

func (s *switchable) Up() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.down
}

func (s *switchable) Do(ctx context.Context, step func(context.Context) error) error {
	if !s.Up() {
		return simtest.Down("the backend")
	}
	return step(ctx)
}

func (s *switchable) set(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
}

// counted counts backend calls and their sizes.
type counted struct {
	primary
	cells simtest.SharedCache
	mu    sync.Mutex
	sizes map[string][]int
	// hangs: the primary takes reads and never answers.
	hangs atomic.Bool
	// slow: the primary takes 400 ms to read edges.
	slow atomic.Bool
	// breaks: the connection of the next commit is lost, and its statement arrives 2 s later.
	breaks atomic.Bool
}

func (c *counted) hang(ctx context.Context) error {
	if !c.hangs.Load() {
		return nil
	}
	<-ctx.Done()
	return likes.Errorf(likes.ErrUnavailable, "%w", ctx.Err())
}

func (c *counted) note(method string, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sizes[method] = append(c.sizes[method], n)
}

// took returns what was noted since the last call of it, by method.
func (c *counted) took() map[string][]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	sizes := c.sizes
	c.sizes = map[string][]int{}
	delete(sizes, "pass")
	return sizes
}

type countedPrimary struct{ *counted }

func (c countedPrimary) Commit(ctx context.Context, tx store.Commit, out []store.Written) error {
	c.note("commit", len(tx.Writes))
	if c.breaks.Swap(false) {
		late := store.Commit{Writes: slices.Clone(tx.Writes), Dirty: new(int64)}
		time.AfterFunc(2*time.Second, func() {
			_ = c.primary.Commit(context.WithoutCancel(ctx), late, make([]store.Written, len(late.Writes)))
		})
		return likes.ErrUncertain
	}
	return c.primary.Commit(ctx, tx, out)
}

func (c countedPrimary) State(ctx context.Context, keys []store.CacheKey, out []store.CacheValue) error {
	if err := c.hang(ctx); err != nil {
		return err
	}
	if len(keys) == 1 && keys[0].Item.ID == 1 {
		return c.primary.State(ctx, keys, out) // the dirty row scans read the epoch
	}
	c.note("state", len(keys))
	return c.primary.State(ctx, keys, out)
}

func (c countedPrimary) Registers(ctx context.Context, n likes.Counter, u likes.UserID, items []likes.Item, out []likes.Register) error {
	if err := c.hang(ctx); err != nil {
		return err
	}
	if c.slow.Load() {
		<-time.After(400 * time.Millisecond)
	}
	c.note("registers", len(items))
	return c.primary.Registers(ctx, n, u, items, out)
}

type countedCells struct{ *counted }

func (c countedCells) Get(ctx context.Context, keys []store.CacheKey, out []store.CacheEntry) {
	if ctx.Err() != nil {
		for i := range out {
			out[i] = store.CacheEntry{Err: simtest.Down("the cache")}
		}
		return
	}
	c.note("get", len(keys))
	c.cells.Get(ctx, keys, out)
}

func (c countedCells) TakeLeases(ctx context.Context, id store.LeaseID, keys []store.CacheKey, out []error) {
	c.note("mark", len(keys))
	c.cells.TakeLeases(ctx, id, keys, out)
}

func (c countedCells) Put(ctx context.Context, id store.LeaseID, keys []store.CacheKey, values []store.CacheValue, out []error) {
	c.note("put", len(keys))
	c.cells.Put(ctx, id, keys, values, out)
}

func (c countedCells) Drop(ctx context.Context, keys []store.CacheKey, out []error) {
	c.cells.Drop(ctx, keys, out)
}

// rig is an instance whose backends the test switches off.
type rig struct {
	*tier2.Service
	*counted
	world   *world
	primary *switchable
	cache   *switchable
	kept    *simtest.Spool
	clock   *clock.Clock
	replica *standby
	asOf    time.Time // of the replica
	reads   []tier2.Reads
}

// standby is a replica that is not behind, unless it is down.
type standby struct {
	primary
	down bool
}

func (s *standby) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	if s.down {
		return simtest.Down("the replica")
	}
	return s.primary.Counts(ctx, c, items, out)
}

func (s *standby) Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	if s.down {
		return simtest.Down("the replica")
	}
	return s.primary.Registers(ctx, c, user, items, out)
}

func (s *standby) Likers(_ context.Context, c likes.Counter, it likes.Item, after likes.UserID, _ int) ([]likes.Member, error) {
	if s.down {
		return nil, simtest.Down("the replica")
	}
	return []likes.Member{{Edge: likes.Edge{Counter: c, Item: it, User: after + 7}}}, nil
}

// onRig runs a test on an instance in virtual time, after its first passes.
func onRig(t *testing.T, spooling bool, test func(t *testing.T, r *rig)) {
	simtest.Bubble(t, func(t *testing.T) {
		r := startRig(t, newWorld(1, "none", intact), 0, func(d *tier2.Deps, _ *batch.Config) {
			if !spooling {
				d.Spool = nil
			}
		})
		defer r.close(t)
		test(t, r)
	})
}

// startRig starts the instance with a number in a world, and waits for its first passes.
func startRig(t *testing.T, w *world, number uint16, change func(*tier2.Deps, *batch.Config)) *rig {
	n := w.node(int(number), 0)
	c := &counted{primary: primary{n}, cells: simtest.SharedCache{Node: n.Node}, sizes: map[string][]int{}}
	r := &rig{counted: c, world: w, primary: &switchable{}, cache: &switchable{}, kept: &simtest.Spool{}, clock: clock.New(1 + number)}
	r.kept.Use(n.Node)
	r.replica = &standby{primary: c.primary, down: true}
	b := batch.Config{Lanes: 2, MaxBatch: 64, MaxQueue: 4096, FlushTimeout: 4 * time.Second}
	d := tier2.Deps{
		Primary: countedPrimary{c}, Cache: countedCells{c}, Clock: r.clock, PrimaryBreaker: r.primary, CacheBreaker: r.cache,
		Spool: r.kept, Replica: r.replica, ReplicaAsOf: func() time.Time { return r.asOf },
	}
	if change != nil {
		change(&d, &b)
	}
	var mu sync.Mutex
	hooks := tier2.Hooks{Read: func(_ string, from tier2.Reads) {
		mu.Lock()
		defer mu.Unlock()
		r.reads = append(r.reads, from)
	}}
	var err error
	r.Service, err = tier2.Start(d, tiers.Tier2(), tier2.Config{
		Writes:        writepath.Config{Issue: b, Replay: b, Tally: b, Retention: 24 * time.Hour},
		LocalCounters: 1000, LocalBytes: 1 << 20,
	}, hooks)
	require.NoError(t, err)
	<-time.After(4 * time.Second) // the cache is young no more
	r.took()
	return r
}

func (r *rig) close(t *testing.T) { require.NoError(t, r.Close(t.Context())) }

func item(n int) likes.Item { return likes.Item{Type: 1, ID: likes.ItemID(100 + n)} }

func likeOf(user, n int) likes.Edge {
	return likes.Edge{Counter: likes.Likes, Item: item(n), User: likes.UserID(user)}
}

func (r *rig) like(t *testing.T, e likes.Edge) likes.Result {
	t.Helper()
	res := r.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: e}})[0]
	require.NoError(t, res.Err)
	if res.Outcome != likes.Accepted {
		filled()
	}
	return res
}

// filled waits until the entries of a commit are filled.
func filled() { <-time.After(150 * time.Millisecond) }

func (r *rig) count(t *testing.T, n int, seen ...likes.Version) likes.Count {
	t.Helper()
	return r.Counts(t.Context(), likes.Likes, []likes.Item{item(n)}, seen)[0]
}

func (r *rig) has(t *testing.T, e likes.Edge, seen ...likes.Version) likes.Membership {
	t.Helper()
	return r.Has(t.Context(), e.Counter, e.User, []likes.Item{e.Item}, seen)[0]
}

// fresh waits for the in-process cache to expire.
func fresh() { <-time.After(1100 * time.Millisecond) }

func TestApply_AsksEachBackendOncePerBatch(t *testing.T) {
	t.Parallel()
	onRig(t, false, func(t *testing.T, r *rig) {
		r.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: likeOf(1, 1)}, {Op: likes.Set, Edge: likeOf(2, 1)}, {Op: likes.Set, Edge: likeOf(3, 1)}})
		filled()
		require.Equal(t, map[string][]int{"commit": {3}, "put": {1, 4}, "mark": {4}, "state": {4}}, r.took(), "the counter, and later its three edges too")
		require.EqualValues(t, 3, r.count(t, 1).N, "what was written here is near")
		require.True(t, r.has(t, likeOf(1, 1)).Liked)
		require.Empty(t, r.took())
		fresh()
		require.EqualValues(t, 3, r.count(t, 1).N)
		require.True(t, r.has(t, likeOf(1, 1)).Liked)
		require.Equal(t, map[string][]int{"get": {1, 1}}, r.took())
		require.Empty(t, r.world.dirty.Rows, "the writer has removed its row")
	})
}

func TestApply_OfALargeBatchFillsNothingAndLeavesNothingOld(t *testing.T) {
	t.Parallel()
	onRig(t, false, func(t *testing.T, r *rig) {
		r.like(t, likeOf(1, 1))
		r.took()
		ms := []likes.Mutation{{Op: likes.Clear, Edge: likeOf(1, 1)}}
		for user := range 100 {
			ms = append(ms, likes.Mutation{Op: likes.Set, Edge: likeOf(2+user, 1)})
		}
		r.Apply(t.Context(), ms)
		filled()
		require.Empty(t, r.took()["mark"])
		require.Len(t, r.world.Redis.Entries, 1, "the count that was cached before")
		fresh()
		count := r.count(t, 1)
		require.EqualValues(t, 100, count.N)
		require.Equal(t, likes.FromCache, count.Source)
		require.False(t, r.has(t, likeOf(1, 1)).Liked)
		require.Empty(t, r.world.dirty.Rows)
	})
}

func TestCounts_AMissAsksOnceAndFillsTheCell(t *testing.T) {
	t.Parallel()
	onRig(t, false, func(t *testing.T, r *rig) {
		asked := []likes.Item{item(1), item(2), item(1), item(3)}
		for range 2 {
			for _, c := range r.Counts(t.Context(), likes.Likes, asked, nil) {
				require.Equal(t, likes.Count{AsOf: c.AsOf, Source: c.Source}, c, "never written: 0, of version {0, 0}")
			}
		}
		require.Equal(t, map[string][]int{"get": {3}, "mark": {3}, "state": {3}, "put": {3}}, r.took())
		fresh()
		r.Counts(t.Context(), likes.Likes, asked, nil)
		require.Equal(t, map[string][]int{"get": {3}}, r.took(), "an item without likes is in the cache too")
	})
}

// Case 46: a hot item's key is dropped, or was never there, and 2,000 ask at once.
func TestCounts_OfAColdHotItemAskTheStoreOnce(t *testing.T) {
	t.Parallel()
	tiertest.Case(t, 46)
	onRig(t, false, func(t *testing.T, r *rig) {
		for round := range 2 {
			var wg sync.WaitGroup
			for range 2000 {
				wg.Go(func() { require.NoError(t, r.count(t, 1).Err) })
			}
			wg.Wait()
			require.Equal(t, []int{1}, r.took()["state"], "round %d", round)
			fresh()
			r.world.Mu.Lock()
			clear(r.world.Redis.Entries)
			r.world.Mu.Unlock()
		}
	})
}

func TestCounts_OfManyColdItemsShareTheirRoundTrips(t *testing.T) {
	t.Parallel()
	onRig(t, false, func(t *testing.T, r *rig) {
		got := make([]likes.Count, 200)
		for n := range got {
			r.world.Mu.Lock()
			r.world.counts[store.Key{Counter: likes.Likes, Item: item(n)}] = store.CountRow{N: int64(n), Version: likes.CountVersion{Epoch: 1, N: 1}}
			r.world.Mu.Unlock()
		}
		for _, source := range []likes.Source{likes.FromStore, likes.FromCache} {
			var wg sync.WaitGroup
			for n := range got {
				wg.Go(func() { got[n] = r.count(t, n) })
			}
			wg.Wait()
			for n, c := range got {
				require.EqualValues(t, n, c.N)
				require.Equal(t, source, c.Source)
			}
			for method, sizes := range r.took() {
				require.Less(t, len(sizes), 40, method)
			}
			fresh()
		}
	})
}

func TestHas_ReadersNeverFillCellsOfEdges(t *testing.T) {
	t.Parallel()
	onRig(t, false, func(t *testing.T, r *rig) {
		for range 2 {
			require.False(t, r.has(t, likeOf(1, 1)).Liked)
			require.Equal(t, map[string][]int{"get": {1}, "registers": {1}}, r.took())
			require.False(t, r.has(t, likeOf(1, 1)).Liked)
			require.Empty(t, r.took(), "a check of a moment ago is near")
			fresh()
		}
	})
}

func TestTokens_BypassWhatIsOlder(t *testing.T) {
	t.Parallel()
	onRig(t, false, func(t *testing.T, r *rig) {
		require.Zero(t, r.count(t, 1).N)
		require.False(t, r.has(t, likeOf(1, 1)).Liked)
		// Another instance's like; this one knows of it by the token only.
		n := r.world.node(1, 0)
		var out [1]store.Written
		require.NoError(t, primary{n}.Commit(t.Context(), store.Commit{Writes: []store.Write{{Edge: likeOf(1, 1), Liked: true, Clock: 1 << 40}}}, out[:]))
		token := likes.Version{Edge: likeOf(1, 1), Epoch: out[0].Version.Epoch, Clock: out[0].Clock, Mark: "\x00\x00\x00\x00\x00\x00\x00\x01"}
		require.Zero(t, r.count(t, 1).N, "without the token the answer of a moment ago will do")
		require.EqualValues(t, 1, r.count(t, 1, token).N)
		require.True(t, r.has(t, likeOf(1, 1), token).Liked)
		require.EqualValues(t, 1, r.count(t, 1).N, "and it is near now")

		tier1 := token
		tier1.Mark = ""
		r.took()
		require.EqualValues(t, 1, r.count(t, 1, tier1).N)
		require.Equal(t, map[string][]int{"state": {2}}, r.took(), "a token without a count's version asks the primary, of one snapshot")
		before, event := tier1, likes.Version{Edge: counterOf(1)}
		before.Clock--
		fresh()
		r.took()
		require.EqualValues(t, 1, r.count(t, 1, tier1, event, before, tier1).N)
		require.Equal(t, map[string][]int{"state": {2}}, r.took(), "an edge is asked for once, however many tokens name it")
		tier1.Clock++
		require.ErrorIs(t, r.count(t, 1, before, tier1, before).Err, likes.ErrNotYet, "the newest counts")
		require.ErrorIs(t, r.count(t, 1, tier1).Err, likes.ErrNotYet, "an operation that is in nobody's database")
		require.ErrorIs(t, r.has(t, likeOf(1, 1), tier1).Err, likes.ErrNotYet)
	})
}

// This instance has cached a wrong value with a high version. Another instance repairs Redis, but cannot reach this
// one's memory.
func TestWhatWasRepairedElsewhereIsNotKeptNear(t *testing.T) {
	t.Parallel()
	for _, withToken := range []bool{false, true} {
		onRig(t, false, func(t *testing.T, r *rig) {
			e := likeOf(1, 1)
			var seen []likes.Version
			if res := r.like(t, e); withToken {
				seen = append(seen, res.Version)
			}
			shift := func(by int64) {
				r.world.Mu.Lock()
				defer r.world.Mu.Unlock()
				for _, k := range []store.CacheKey{counterOf(1), e} {
					v := r.world.Redis.Entries[k].Value
					v.Version, v.N = v.Version+by, v.N-by
				}
			}
			shift(1)
			fresh()
			require.Zero(t, r.count(t, 1).N)
			require.False(t, r.has(t, e).Liked)

			shift(-1)
			for _, asks := range []bool{true, false} {
				fresh()
				r.took()
				require.EqualValues(t, 1, r.count(t, 1, seen...).N)
				require.True(t, r.has(t, e, seen...).Liked)
				require.Equal(t, asks, r.took()["state"] != nil, "the primary decides, once")
			}
		})
	}
}

func TestCacheAway_CostsNothingAndIsCaughtUpWith(t *testing.T) {
	t.Parallel()
	onRig(t, false, func(t *testing.T, r *rig) {
		r.like(t, likeOf(1, 1))
		r.cache.set(true)
		r.took()
		require.EqualValues(t, 2, r.like(t, likeOf(2, 1)).Count.N)
		fresh()
		require.EqualValues(t, 2, r.count(t, 1).N)
		require.True(t, r.has(t, likeOf(2, 1)).Liked)
		require.Equal(t, map[string][]int{"commit": {1}, "state": {1}, "registers": {1}}, r.took())
		lag, err := r.Lag(t.Context())
		require.NoError(t, err)
		require.Equal(t, 1, lag.Dirty, "the row stays for whoever passes")
		<-time.After(time.Second)
		lag, err = r.Lag(t.Context())
		require.NoError(t, err)
		require.True(t, lag.Blind)

		r.cache.set(false)
		<-time.After(time.Second)
		r.took()
		require.EqualValues(t, 2, r.count(t, 1).N)
		require.Equal(t, map[string][]int{"get": {1}}, r.took(), "the pass has brought it")
		require.Empty(t, r.world.dirty.Rows)
	})
}

func TestPrimaryAway_WritesAreSpooledAndReadsSayThatTheyAreStale(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, r *rig) {
		first := r.like(t, likeOf(1, 1))
		r.primary.set(true)
		<-time.After(2 * time.Second) // the cached value is no longer trusted
		began := time.Now()
		res := r.like(t, likeOf(2, 1))
		require.Equal(t, likes.Accepted, res.Outcome)
		require.Equal(t, likes.Count{}, res.Count, "what the count will be is not known")
		require.Greater(t, res.Version.Clock, first.Version.Clock)
		require.Less(t, res.Version.Clock, likes.ClockAt(time.Now(), 4095), "acknowledged when its clock has passed")
		require.GreaterOrEqual(t, time.Since(began), 200*time.Millisecond)
		view := r.Apply(t.Context(), []likes.Mutation{{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: item(1)}, Event: likes.EventID{1}}})[0]
		require.NoError(t, view.Err)
		require.Equal(t, likes.Accepted, view.Outcome)

		c := r.count(t, 1)
		require.NoError(t, c.Err)
		require.EqualValues(t, 1, c.N)
		require.Equal(t, likes.FromStale, c.Source)
		require.Equal(t, likes.Membership{Liked: true, Clock: res.Version.Clock, LikedAt: r.has(t, likeOf(2, 1)).LikedAt, Stale: true},
			r.has(t, likeOf(2, 1)), "who was told accepted sees it")
		require.True(t, r.has(t, likeOf(2, 1), res.Version).Liked)
		require.ErrorIs(t, r.count(t, 1, res.Version).Err, likes.ErrNotYet)
		require.ErrorIs(t, r.count(t, 7).Err, likes.ErrUnavailable, "nobody knows: an error, not 0")
		require.ErrorIs(t, r.has(t, likeOf(9, 9)).Err, likes.ErrUnavailable, "nobody knows: an error, not no")
		require.NotContains(t, r.has(t, likeOf(7654321, 9)).Err.Error(), "7654321", "it is logged beside the user's hash")

		r.cache.set(true) // both away
		c = r.count(t, 1)
		require.NoError(t, c.Err)
		require.Equal(t, likes.FromStale, c.Source)
		require.EqualValues(t, 1, c.N)
		undone := r.Apply(t.Context(), []likes.Mutation{{Op: likes.Clear, Edge: likeOf(2, 1)}})[0]
		require.NoError(t, undone.Err)
		require.False(t, r.has(t, likeOf(2, 1)).Liked)

		r.primary.set(false)
		r.cache.set(false)
		<-time.After(2 * time.Second)
		require.Zero(t, r.kept.Len())
		require.EqualValues(t, 1, r.count(t, 1).N)
		require.NoError(t, r.count(t, 1, undone.Version).Err)
		require.False(t, r.has(t, likeOf(2, 1), undone.Version).Liked)
		require.EqualValues(t, 1, r.Counts(t.Context(), likes.Views, []likes.Item{item(1)}, nil)[0].N)
	})
}

// begin applies mutations in the background, and lets them get as far as they can in 0.1 s.
func (r *rig) begin(t *testing.T, ms ...likes.Mutation) <-chan []likes.Result {
	done := make(chan []likes.Result, 1)
	go func() { done <- r.Apply(t.Context(), ms) }()
	<-time.After(100 * time.Millisecond)
	return done
}

// crowd are the likes of one item by users 1 to 100: more than a batch.
func crowd() (ms []likes.Mutation) {
	for u := range 100 {
		ms = append(ms, likes.Mutation{Op: likes.Set, Edge: likeOf(1+u, 1)})
	}
	return ms
}

// A commit without an answer may still begin for seconds (R9).
func TestALostCommitHoldsBackItsOwnEdgesAlone(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, r *rig) {
		r.like(t, likeOf(2, 2)) // measures the clock
		r.breaks.Store(true)
		began := time.Now()
		lost, undone := r.begin(t, crowd()...), r.begin(t, likes.Mutation{Op: likes.Clear, Edge: likeOf(1, 1)})
		require.Equal(t, likes.Changed, r.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: likeOf(200, 1)}})[0].Outcome)
		require.Less(t, time.Since(began), 300*time.Millisecond)
		require.Equal(t, likes.Accepted, (<-lost)[0].Outcome)
		require.GreaterOrEqual(t, time.Since(began), 3*time.Second)
		require.NoError(t, (<-undone)[0].Err)
		fresh()
		require.False(t, r.has(t, likeOf(1, 1)).Liked)
	})
}

func TestALostCommitComesBeforeTheRestOfItsCall(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, r *rig) {
		r.like(t, likeOf(2, 2)) // measures the clock
		r.breaks.Store(true)
		for _, res := range r.Apply(t.Context(), append(crowd(), likes.Mutation{Op: likes.Clear, Edge: likeOf(1, 1)})) {
			require.NoError(t, res.Err)
		}
		fresh()
		require.False(t, r.has(t, likeOf(1, 1)).Liked)
	})
}

func TestWhoDoesNotWaitForASpooledLikeCanTakeItBack(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, r *rig) {
		r.like(t, likeOf(2, 2)) // measures the clock
		r.primary.set(true)
		r.begin(t, likes.Mutation{Op: likes.Set, Edge: likeOf(1, 1)})
		r.primary.set(false)
		require.NoError(t, r.Apply(t.Context(), []likes.Mutation{{Op: likes.Clear, Edge: likeOf(1, 1)}})[0].Err)
		fresh()
		require.False(t, r.has(t, likeOf(1, 1)).Liked)
	})
}

// An operation spooled with a larger clock error has a clock further ahead.
func TestPrimaryAway_TheClockThatWasSteppedOverIsWaitedFor(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, r *rig) {
		r.like(t, likeOf(1, 1)) // measures the clock
		r.primary.set(true)
		earlier := likes.Mutation{Op: likes.Clear, Edge: likeOf(1, 1), Fixed: likes.ClockAt(time.Now().Add(time.Second), 1)}
		require.NoError(t, r.kept.Append(t.Context(), []likes.Mutation{earlier}))
		got := r.like(t, likeOf(1, 1)).Version.Clock
		require.Greater(t, got, earlier.Fixed)
		require.Less(t, got, likes.ClockAt(time.Now(), 0))
	})
}

// A write to an edge with the maximum clock fails alone, without failing its batch.
func TestPrimaryAway_AnEdgeAtTheEndOfTimeIsRefusedAlone(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, r *rig) {
		r.like(t, likeOf(1, 1)) // measures the clock
		r.world.Mu.Lock()
		r.world.Redis.Entries[likeOf(3, 1)] = &simtest.CacheEntry{Value: &store.CacheValue{Epoch: 1, Version: int64(likes.MaxClock), N: 1}, Until: time.Now().Add(time.Hour)}
		r.world.Mu.Unlock()
		r.primary.set(true)
		out := r.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: likeOf(2, 1)}, {Op: likes.Clear, Edge: likeOf(3, 1)}, {Op: likes.Set, Edge: likeOf(4, 1)}})
		require.ErrorIs(t, out[1].Err, likes.ErrUnavailable)
		for _, i := range []int{0, 2} {
			require.NoError(t, out[i].Err)
			require.Equal(t, likes.Accepted, out[i].Outcome)
		}
		require.Equal(t, 2, r.kept.Len())
	})
}

// If the primary hangs before its breaker opens, the cache fallback must still get its own timeout.
func TestPrimaryHangs_TheCacheHasTheLastKnownValue(t *testing.T) {
	t.Parallel()
	onRig(t, false, func(t *testing.T, r *rig) {
		r.like(t, likeOf(1, 1))
		r.hangs.Store(true)
		<-time.After(3 * time.Second)
		r.world.Mu.Lock()
		r.world.Redis.Entries[counterOf(2)] = &simtest.CacheEntry{Value: &store.CacheValue{Epoch: 1, Version: 4, N: 4}, Until: time.Now().Add(time.Hour)}
		r.world.Redis.Entries[likeOf(3, 3)] = &simtest.CacheEntry{Value: &store.CacheValue{Epoch: 1, Version: 4, N: 1}, Until: time.Now().Add(time.Hour)}
		r.world.Mu.Unlock()
		began := time.Now()
		c := r.count(t, 2)
		require.NoError(t, c.Err)
		require.EqualValues(t, 4, c.N)
		require.Equal(t, likes.FromStale, c.Source)
		m := r.has(t, likeOf(3, 3))
		require.NoError(t, m.Err)
		require.True(t, m.Liked && m.Stale)
		require.Less(t, time.Since(began), 5*time.Second)
	})
}

func counterOf(n int) store.CacheKey { return store.CacheKey{Counter: likes.Likes, Item: item(n)} }

func TestPrimaryAway_WithoutASpoolOrAClockNothingIsAccepted(t *testing.T) {
	t.Parallel()
	for _, spooling := range []bool{false, true} {
		onRig(t, spooling, func(t *testing.T, r *rig) {
			r.primary.set(true)
			res := r.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: likeOf(1, 1)}})[0]
			require.ErrorIs(t, res.Err, likes.ErrUnavailable, "no clock was ever measured")
			require.Zero(t, r.kept.Len())
			r.primary.set(false)
			r.like(t, likeOf(1, 1)) // measures
			r.primary.set(true)
			if spooling {
				<-time.After(90 * time.Minute) // the clock's error has grown
			}
			res = r.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: likeOf(2, 1)}})[0]
			require.ErrorIs(t, res.Err, likes.ErrUnavailable)
			replay := likes.Mutation{Op: likes.Set, Edge: likeOf(2, 1), Fixed: 1 << 40}
			require.ErrorIs(t, r.Apply(t.Context(), []likes.Mutation{replay})[0].Err, likes.ErrUnavailable, "whoever replays keeps it himself")
			require.Zero(t, r.kept.Len())
		})
	}
}

func TestHooks_TellWhereReadsCameFrom(t *testing.T) {
	t.Parallel()
	onRig(t, false, func(t *testing.T, r *rig) {
		r.like(t, likeOf(1, 1))
		r.count(t, 1)
		fresh()
		r.count(t, 1)
		r.count(t, 2)
		r.has(t, likeOf(1, 1))
		want := []tier2.Reads{{Local: 1}, {Hit: 1}, {Miss: 1}, {Hit: 1}}
		require.Equal(t, want, slices.Clone(r.reads))
	})
}

func TestStart_RefusesLimitsThatAreNone(t *testing.T) {
	t.Parallel()
	for _, cfg := range []tier2.Config{{LocalCounters: 0, LocalBytes: 1 << 20}, {LocalCounters: -1, LocalBytes: 1 << 20}, {LocalCounters: 1000, LocalBytes: 1000}, {LocalCounters: 1, LocalBytes: 1 << 20, LocalFresh: 2 * time.Second}} {
		_, err := tier2.Start(tier2.Deps{}, tiers.Tier2(), cfg, tier2.Hooks{})
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
}

// While the primary is up, a current replica serves only listings without a version token.
func TestReplica_ListsWhileItIsCloseBehind(t *testing.T) {
	onRig(t, false, func(t *testing.T, r *rig) {
		lists := func(ctx context.Context) int { // the primary of a rig lists nobody
			page, _, err := r.Likers(ctx, likes.Likes, item(1), "", 10)
			require.NoError(t, err)
			return len(page)
		}
		r.replica.down = false
		require.Zero(t, lists(t.Context()), "nobody has proved anything of it")
		r.asOf = time.Now()
		require.Equal(t, 1, lists(t.Context()))
		require.Zero(t, lists(listing.Exact(t.Context())))
		require.Zero(t, r.count(t, 1).N)
		require.Equal(t, []int{1}, r.took()["state"])
		r.replica.down = true
		require.Zero(t, lists(t.Context()), "one that fails costs no answer")
		r.replica.down = false
		<-time.After(1900 * time.Millisecond)
		require.Equal(t, 1, lists(t.Context()))
		<-time.After(200 * time.Millisecond)
		require.Zero(t, lists(t.Context()), "it has fallen behind")
	})
}

// While the primary is down the replica answers, marked as stale; a listing says so by the mode. Without both, nobody
// invents an answer.
func TestReplica_AnswersWhileThePrimaryIsAway(t *testing.T) {
	onRig(t, true, func(t *testing.T, r *rig) {
		e := likeOf(7, 1)
		r.like(t, e)
		flushed := []store.CacheKey{{Counter: e.Counter, Item: e.Item}, e}
		r.cells.Drop(t.Context(), flushed, make([]error, 2))
		r.took()
		<-time.After(2 * time.Second)
		r.primary.set(true)
		r.replica.down = false
		unread := likes.Item{Type: 1, ID: 4711}
		for _, c := range r.Counts(t.Context(), likes.Likes, []likes.Item{e.Item, unread}, nil) {
			require.NoError(t, c.Err)
			require.Equal(t, likes.FromStale, c.Source)
		}
		m := r.Has(t.Context(), likes.Likes, 7, []likes.Item{e.Item}, nil)[0]
		require.NoError(t, m.Err)
		require.True(t, m.Liked)
		require.True(t, m.Stale)
		page, _, err := r.Likers(t.Context(), likes.Likes, e.Item, "", 10)
		require.NoError(t, err)
		require.Len(t, page, 1)
		r.replica.down = true
		c := r.Counts(t.Context(), likes.Likes, []likes.Item{{Type: 1, ID: 4712}}, nil)[0]
		require.ErrorIs(t, c.Err, likes.ErrUnavailable)
		_, _, err = r.Likers(t.Context(), likes.Likes, e.Item, "", 10)
		require.ErrorIs(t, err, likes.ErrUnavailable)
	})
}

// The replica may be newer than the cache's last update.
func TestReplica_KnowsNewerEdgesThanTheCache(t *testing.T) {
	onRig(t, true, func(t *testing.T, r *rig) {
		e := likeOf(7, 1)
		r.like(t, e)
		was := r.Apply(t.Context(), []likes.Mutation{{Op: likes.Clear, Edge: e}})[0]
		require.NoError(t, was.Err)
		r.world.Mu.Lock() // another instance commits a like, and dies before it tells the cache
		r.world.edges[e] = likes.Register{Liked: true, Clock: was.Version.Clock.Next()}
		r.world.Mu.Unlock()
		r.primary.set(true)
		r.replica.down = false
		<-time.After(3 * time.Second) // until the cache is believed no more
		m := r.has(t, e)
		require.NoError(t, m.Err)
		require.True(t, m.Stale)
		require.True(t, m.Liked)
	})
}

// After an outage, the replica trails the primary and is refused, while the primary is still slow.
func TestReplica_WhileItIsRefusedOwnReactionsWaitForABusyPrimary(t *testing.T) {
	t.Parallel()
	whileBusy := func(t *testing.T, r *rig) likes.Membership {
		e := likeOf(7, 1)
		r.like(t, e)
		r.cache.set(true)
		r.slow.Store(true)
		<-time.After(5 * time.Second)

		var other sync.WaitGroup
		defer other.Wait()
		other.Go(func() { r.has(t, likeOf(8, 2)) })
		<-time.After(300 * time.Millisecond)
		return r.Has(likes.Lenient(t.Context()), e.Counter, e.User, []likes.Item{e.Item}, nil)[0]
	}

	onRig(t, true, func(t *testing.T, r *rig) {
		m := whileBusy(t, r)
		require.NoError(t, m.Err)
		require.True(t, m.Liked)

		alone := startRig(t, r.world, 1, func(d *tier2.Deps, _ *batch.Config) { d.Replica = nil })
		defer alone.close(t)
		require.ErrorIs(t, whileBusy(t, alone).Err, fallback.ErrBusy)
	})
}
