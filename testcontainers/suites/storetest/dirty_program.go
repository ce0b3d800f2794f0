package storetest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/longtest"
)

// dirtyProgram is a random sequence of everything that changes edges and counters.
type dirtyProgram struct {
	s      Store
	random *rand.Rand
	users  int64 // the greatest; some are erased on the way
	dirty  int64 // the dirty row id that the last operation returned
	micros int64
}

const programItems = 3

func (p *dirtyProgram) cells() (keys []store.CacheKey) {
	for id := int64(1); id <= programItems; id++ {
		for _, c := range []likes.Counter{likes.Likes, likes.Saves, likes.Views} {
			keys = append(keys, store.CacheKey{Counter: c, Item: item(id)})
			for user := int64(1); user <= p.users && c != likes.Views; user++ {
				keys = append(keys, store.CacheKey{Counter: c, Item: item(id), User: likes.UserID(user)})
			}
		}
	}
	return keys
}

func (p *dirtyProgram) step(t *testing.T) (what string) {
	t.Helper()
	p.dirty, p.micros = -1, p.micros+1
	switch n := p.random.IntN(10); n {
	case 0, 1, 2, 3, 4:
		c := store.Commit{Replay: n > 2, Dirty: &p.dirty}
		for range 1 + p.random.IntN(5) {
			w := set(1+p.random.Int64N(p.users), 1+p.random.Int64N(programItems), p.micros-p.random.Int64N(10))
			w.Liked, w.Restarted = p.random.IntN(3) > 0, p.random.IntN(5) == 0
			if p.random.IntN(4) == 0 {
				w.Edge.Counter = likes.Saves
			}
			if !slices.ContainsFunc(c.Writes, func(o store.Write) bool { return o.Edge == w.Edge }) {
				c.Writes = append(c.Writes, w)
			}
		}
		sorted(c.Writes)
		commit(t, p.s, c)
		return fmt.Sprintf("commit %+v", c)
	case 5, 6:
		var adds []store.Add
		for n := range 1 + p.random.IntN(3) {
			adds = append(adds, view(1+p.random.Int64N(programItems), byte(n*80+p.random.IntN(80)), p.micros))
		}
		slices.SortFunc(adds, store.Add.Compare)
		require.NoError(t, p.s.Add(t.Context(), adds, &p.dirty, make([]store.Added, len(adds))))
		return "add"
	case 7, 8:
		k := store.Key{Counter: likes.Likes, Item: item(1 + p.random.Int64N(programItems))}
		if n == 8 {
			tamper(t, p.s, fmt.Sprintf("update counters set count = count + 3 where counter = 1 and item_id = %d", k.Item.ID))
		}
		before := state(t, p.s, cell(k))[0]
		d, err := p.s.Repair(t.Context(), k)
		require.NoError(t, err)
		require.Equal(t, before.N, d.Stored)
		return "repair"
	default:
		return p.erase(t)
	}
}

// erase takes steps of the erasure of a user, or of a merge into the next one.
func (p *dirtyProgram) erase(t *testing.T) string {
	t.Helper()
	user, into := likes.UserID(1+p.random.Int64N(p.users)), likes.UserID(0)
	if p.random.IntN(2) == 0 {
		into = user%likes.UserID(p.users) + 1
	}
	if err := p.s.BeginErase(t.Context(), []likes.UserID{user}, into); err != nil {
		require.ErrorIs(t, err, likes.ErrInvalid) // the user is erased, or is a merge target
		return "nothing"
	}
	_, err := p.s.StepErase(t.Context(), user, 1+p.random.IntN(4))
	require.NoError(t, err)
	return fmt.Sprintf("a step of erasing %d into %d", user, into)
}

// testDirtyProgram compares all values before and after each operation. Every change must be listed in a single dirty
// row, whose id the operation returned.
func testDirtyProgram(t *testing.T, s Store) {
	const steps = 300
	seed := longtest.Seed()
	t.Logf("seed %d", seed)
	p := dirtyProgram{s: s, random: rand.New(rand.NewPCG(seed, 5)), users: 12}
	keys := p.cells()
	before := state(t, s, keys...)
	changes := 0
	for range steps {
		if p.random.IntN(8) == 0 { // a repair must publish a manual edit
			takeDirty(t, s)
		}
		what := p.step(t)
		rows := takeDirty(t, s)
		require.LessOrEqual(t, len(rows), 1, what)
		if p.dirty >= 0 && len(rows) == 1 {
			require.Equal(t, rows[0].ID, p.dirty, what)
		} else {
			require.LessOrEqual(t, p.dirty, int64(0), what)
		}
		named := make(map[store.CacheKey]bool)
		for _, row := range rows {
			for _, k := range row.Keys {
				named[k] = true
				named[store.CacheKey{Counter: k.Counter, Item: k.Item}] = true
			}
		}
		after := state(t, s, keys...)
		for i, k := range keys {
			// An erased user's edges that never existed need not be listed.
			if after[i] == before[i] || before[i].Version == 0 && after[i].Version == math.MaxInt64 {
				continue
			}
			changes++
			require.True(t, named[k], "%s changed %+v from %+v to %+v and named %v", what, k, before[i], after[i], rows)
			require.False(t, after[i].Before(before[i]), "%s: %+v became older: %+v to %+v", what, k, before[i], after[i])
		}
		before = after
	}
	require.Greater(t, changes, steps/2)
}
