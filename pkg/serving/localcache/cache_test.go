package localcache_test

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/testcontainers/support/bubbletest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// value is a value with a version.
type value struct{ version, n int64 }

func older(a, b value) bool { return a.version < b.version }

func open(t testing.TB, entries int) *localcache.Cache[likes.Edge, value] {
	t.Helper()
	c, err := localcache.New[likes.Edge](localcache.Config{Entries: entries, Fresh: time.Second}, older)
	require.NoError(t, err)
	return c
}

func key(n int) likes.Edge {
	return likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(n)}, User: 7}
}

func TestNew_RefusesWhatIsNoLimit(t *testing.T) {
	t.Parallel()
	for _, cfg := range []localcache.Config{{Entries: 0, Fresh: 1}, {Entries: -1, Fresh: 1}, {Entries: 1}, {Entries: 1, Fresh: -1}} {
		_, err := localcache.New[int](cfg, older)
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
}

func TestPair_TheSecondHasWhatTheFirstLeaves(t *testing.T) {
	t.Parallel()
	first, second := localcache.EntryBytes[likes.Edge, value](), localcache.EntryBytes[int, value]()
	pair := func(entries, bytes int) (*localcache.Cache[likes.Edge, value], *localcache.Cache[int, value], error) {
		return localcache.Pair[likes.Edge, int](entries, int64(bytes), time.Second, older, older)
	}
	for _, c := range [][2]int{{0, 1 << 20}, {-1, 1 << 20}, {640, 640 * first}, {640, 0}} {
		_, _, err := pair(c[0], c[1])
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
	a, b, err := pair(640, 640*first+1280*second)
	require.NoError(t, err)
	for n := range 20_000 {
		a.Offer(key(n), value{}, time.Now())
		b.Offer(n, value{}, time.Now())
	}
	require.Equal(t, 640, a.Len())
	require.Equal(t, 1280, b.Len())
}

func TestFresh_ForItsTimeAndKnownAfterIt(t *testing.T) {
	t.Parallel()
	c, at := open(t, 10), time.Now()
	_, ok := c.Fresh(key(1), at)
	require.False(t, ok)
	c.Offer(key(1), value{1, 5}, at)
	v, ok := c.Fresh(key(1), at.Add(999*time.Millisecond))
	require.True(t, ok)
	require.Equal(t, value{1, 5}, v)
	_, ok = c.Fresh(key(1), at.Add(time.Second))
	require.False(t, ok, "the second is over")
	v, known, ok := c.Last(key(1))
	require.True(t, ok)
	require.Equal(t, value{1, 5}, v)
	require.Equal(t, time.Duration(0), known.Sub(at))
	c.Drop(key(1))
	_, _, ok = c.Last(key(1))
	require.False(t, ok)
	c.Offer(key(1), value{1, 5}, time.Time{})
	_, ok = c.Fresh(key(1), at)
	require.False(t, ok, "nobody knows as of when")
	_, _, ok = c.Last(key(1))
	require.True(t, ok)
}

func TestOffer_AnOlderValueNeverTakesANewersPlace(t *testing.T) {
	t.Parallel()
	c, at := open(t, 10), time.Now()
	later := at.Add(time.Second / 2)
	c.Offer(key(1), value{2, 2}, at)
	require.Equal(t, value{2, 2}, c.Offer(key(1), value{1, 1}, later), "what is known is answered")
	_, known, _ := c.Last(key(1))
	require.Equal(t, time.Duration(0), known.Sub(at), "an older value says nothing about the newer one")
	require.Equal(t, value{2, 2}, c.Offer(key(1), value{2, 2}, later))
	_, known, _ = c.Last(key(1))
	require.Equal(t, later.Sub(at), known.Sub(at), "seen again: fresh again")
	c.Offer(key(1), value{2, 2}, at)
	_, known, _ = c.Last(key(1))
	require.Equal(t, later.Sub(at), known.Sub(at), "and not less so by a slow read")
	require.Equal(t, value{3, 3}, c.Offer(key(1), value{3, 3}, at))
}

func TestTruth_TakesThePlaceOfWhatWasHereBefore(t *testing.T) {
	t.Parallel()
	bubbletest.Run(t, func(t *testing.T) {
		c := open(t, 10)
		begin := func() time.Time {
			defer time.Sleep(time.Millisecond)
			return time.Now()
		}
		c.Truth(key(1), value{5, 1}, begin())
		read := begin()
		c.Offer(key(1), value{5, 1}, begin())
		require.Equal(t, value{0, 0}, c.Truth(key(1), value{0, 0}, read), "it is gone, whatever its version was and whoever repeats it")

		early, write, late := begin(), begin(), begin()
		c.Truth(key(1), value{6, 1}, write)
		require.Equal(t, value{6, 1}, c.Truth(key(1), value{5, 0}, early), "a read that began before a write does not undo it")
		require.Equal(t, value{6, 1}, c.Truth(key(1), value{5, 0}, late), "nor one that began before it had ended")
	})
}

func TestEntriesAreBounded(t *testing.T) {
	t.Parallel()
	c, at := open(t, 1000), time.Now()
	for i := range 100_000 {
		c.Offer(key(i), value{1, int64(i)}, at)
	}
	require.LessOrEqual(t, c.Len(), 1024)
	require.Greater(t, c.Len(), 900)
}

// TestBytes compares what a full cache takes with what EntryBytes says.
func TestBytes(t *testing.T) {
	const entries = 200_000
	heap := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before, c := heap(), open(t, entries)
	for i := range entries * 2 {
		c.Offer(key(i), value{1, int64(i)}, time.Now())
	}
	took := float64(heap()-before) / float64(c.Len())
	runtime.KeepAlive(c)
	t.Logf("%.0f bytes an entry, said to be %d", took, localcache.EntryBytes[likes.Edge, value]())
	require.InEpsilon(t, took, localcache.EntryBytes[likes.Edge, value](), .25)
}

func TestCache_ConcurrentUse(t *testing.T) {
	t.Parallel()
	c := open(t, 10_000)
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			last := map[likes.Edge]int64{}
			for i := range 5000 {
				k := key(i % 50)
				got := c.Offer(k, value{version: int64(i*8 + w)}, time.Now())
				require.GreaterOrEqual(t, got.version, last[k], "values of a key only get newer")
				last[k] = got.version
				c.Fresh(k, time.Now())
			}
		})
	}
	wg.Wait()
}

func TestRecent_CoversAUsersEdgesBeyondTheirFreshness(t *testing.T) {
	t.Parallel()
	c, at, e := open(t, 10), time.Now(), key(1)
	require.Zero(t, c.Recent(e.User, at))
	c.Offer(e, value{1, 1}, at)
	require.NotZero(t, c.Recent(e.User, at.Add(10*time.Second)))
	require.True(t, c.Recent(e.User, at).Has(e.Item))
	require.False(t, c.Recent(e.User, at).Has(likes.Item{Type: e.Item.Type, ID: e.Item.ID + 1}))
	require.Zero(t, c.Recent(e.User+1, at))
	require.Zero(t, c.Recent(e.User, time.Now().Add(time.Minute)))
}

func TestCache_FindsAllThatItHas(t *testing.T) {
	t.Parallel()
	const keys = 2000
	c, want, rng := open(t, 100_000), map[int]value{}, rand.New(rand.NewPCG(1, 2))
	for step := range int64(100_000) {
		n := rng.IntN(keys)
		got, _, ok := c.Last(key(n))
		if known, there := want[n]; got != known || ok != there {
			t.Fatalf("step %d: key %d has %v, %v; want %v, %v", step, n, got, ok, known, there)
		}
		if rng.IntN(3) == 0 {
			c.Drop(key(n))
			delete(want, n)
		} else {
			want[n] = c.Offer(key(n), value{step, step}, time.Now())
		}
	}
	require.Equal(t, len(want), c.Len())
}

func TestCache_EvictsUnusedKeysFirst(t *testing.T) {
	t.Parallel()
	c, missed := open(t, 6400), 0
	for n := range 100_000 {
		c.Offer(key(100+n), value{}, time.Now())
		if _, _, ok := c.Last(key(n % 100)); !ok {
			c.Offer(key(n%100), value{}, time.Now())
			missed++
		}
	}
	require.Less(t, missed, 300, "evicting at random would miss about 1,500 times")
}
