package multidb_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlite"
	"likectl/testcontainers/suites/storetest"
)

var start = time.Date(2025, 6, 1, 12, 0, 0, 0, time.UTC)

// write is a like, or an unlike, at the given microsecond.
func write(user likes.UserID, id likes.ItemID, liked bool, micros int64) store.Write {
	at := start.Add(time.Duration(micros) * time.Microsecond)
	return store.Write{
		Edge:  likes.Edge{Counter: likes.Likes, Item: post(id), User: user},
		Liked: liked, Clock: likes.ClockAt(at, 1), LikedAt: at,
	}
}

func post(id likes.ItemID) likes.Item { return likes.Item{Type: 1, ID: id} }

func posts(ids ...likes.ItemID) []likes.Item {
	items := make([]likes.Item, len(ids))
	for i, id := range ids {
		items[i] = post(id)
	}
	return items
}

// committer is a database, or several as one.
type committer interface {
	Commit(ctx context.Context, c store.Commit, out []store.Written) error
}

func commit(tb testing.TB, s committer, ws ...store.Write) []store.Written {
	tb.Helper()
	slices.SortFunc(ws, func(a, b store.Write) int { return a.Edge.Compare(b.Edge) })
	out := make([]store.Written, len(ws))
	require.NoError(tb, s.Commit(tb.Context(), store.Commit{Writes: ws}, out))
	return out
}

func requireCount(tb testing.TB, s store.Edges, id likes.ItemID, want int64) {
	tb.Helper()
	out := make([]store.CountRow, 1)
	require.NoError(tb, s.Counts(tb.Context(), likes.Likes, posts(id), out))
	require.Equal(tb, want, out[0].N, "item %d", id)
}

// thirds gives posts 1, 2 and 3 to databases 0, 1 and 2, and so on by turns.
func thirds() shard.Map {
	return mapOf(3, map[int][]likes.ItemID{0: {1, 4, 7}, 1: {2, 5, 8}, 2: {3, 6, 9}})
}

func TestNewRefusesWhatWouldLoseLikes(t *testing.T) {
	t.Parallel()
	dbs := files(t, 2, sqlite.Open)
	_, err := multidb.New(thirds(), []multidb.Member{member(dbs[0]), member(dbs[1])})
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "slots are given to 3 databases and there are 2")
	_, err = multidb.New(shard.Map{}, nil)
	require.ErrorIs(t, err, likes.ErrInvalid)

	other, err := sqlite.Open(t.Context(), t.TempDir()+"/other.db") // with a key of its own
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, other.Close()) })
	_, err = multidb.New(spread(2), []multidb.Member{member(dbs[0]), file{other, nil}})
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "database 1")
}

// TestWhileOneIsAway: the other databases' items are served, and failures never look like results.
func TestWhileOneIsAway(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	dbs := files(t, 3, sqlite.OpenCached)
	s := newRaw(t, thirds(), dbs)
	commit(t, s, write(1, 1, true, 1), write(1, 2, true, 1), write(1, 3, true, 1), write(2, 3, true, 1))
	require.NoError(t, dbs[1].(file).Close()) //nolint:forcetypeassert // as files made it

	items := posts(3, 2, 1, 5, 3)
	counts := []store.CountRow{{N: -1}, {N: -1}, {N: -1}, {N: -1}, {N: -1}}
	err := s.Counts(ctx, likes.Likes, items, counts)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "database 1")
	for i, want := range []int64{2, -1, 1, -1, 2} {
		require.Equal(t, want, counts[i].N, i)
	}
	registers := make([]likes.Register, len(items))
	err = s.Registers(ctx, likes.Likes, 1, items, registers)
	require.Error(t, err)
	require.True(t, registers[0].Liked && registers[2].Liked)
	cells := []store.CacheValue{{N: -1}, {N: -1}}
	err = s.State(ctx, []store.CacheKey{{Counter: likes.Likes, Item: post(2)}, {Counter: likes.Likes, Item: post(3)}}, cells)
	require.Error(t, err)
	require.EqualValues(t, -1, cells[0].N)
	require.EqualValues(t, 2, cells[1].N)
	_, err = s.AuditItem(ctx, []store.Key{{Counter: likes.Likes, Item: post(1)}, {Counter: likes.Likes, Item: post(2)}})
	require.ErrorIs(t, err, likes.ErrUnavailable)
	members, err := s.Likers(ctx, likes.Likes, post(3), 0, 10)
	require.NoError(t, err)
	require.Len(t, members, 2)
	keys, err := s.Sample(ctx, 10)
	require.NoError(t, err)
	require.Len(t, keys, 2, "the others are looked after")

	for what, ask := range map[string]func() error{
		"likers of an item there": func() error { _, err := s.Likers(ctx, likes.Likes, post(2), 0, 10); return err },
		"liked by":                func() error { _, err := s.LikedBy(ctx, likes.Likes, 1, likes.Item{}, 10); return err },
		"walk":                    func() error { _, err := s.WalkEdges(ctx, likes.Edge{}, 10); return err },
		"audit":                   func() error { _, err := s.Audit(ctx, store.Key{}, 10); return err },
		"estimate":                func() error { _, err := s.Estimate(ctx); return err },
		"totals":                  func() error { _, err := s.Totals(ctx, 1); return err },
		"remains":                 func() error { _, err := s.Remains(ctx, 1); return err },
		"erasure":                 func() error { _, _, err := s.Erasure(ctx, 1); return err },
		"dirty":                   func() error { _, err := s.Dirty(ctx, 0, 10); return err },
		"dirty rows":              func() error { _, _, err := s.DirtyRows(ctx, 10); return err },
		"probe":                   func() error { return s.ProbeWrite(ctx) },
		"forget":                  func() error { _, err := s.Forget(ctx, start, 10); return err },
	} {
		require.ErrorIs(t, ask(), likes.ErrUnavailable, what)
	}
}

// TestCommitOverSeveralWhileOneIsAway: an error promises that nothing was applied only if
// that is so everywhere.
func TestCommitOverSeveralWhileOneIsAway(t *testing.T) {
	t.Parallel()
	dbs := files(t, 3, sqlite.Open)
	s := newRaw(t, thirds(), dbs)
	require.NoError(t, dbs[1].(file).Close()) //nolint:forcetypeassert // as files made it
	try := func(ws ...store.Write) error {
		return s.Commit(t.Context(), store.Commit{Writes: ws}, make([]store.Written, len(ws)))
	}
	err := try(write(1, 2, true, 1), write(1, 5, true, 1))
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.NotErrorIs(t, err, likes.ErrUncertain)

	err = try(write(1, 1, true, 1), write(1, 2, true, 1), write(1, 3, true, 1))
	require.ErrorIs(t, err, likes.ErrUncertain)
	require.NotErrorIs(t, err, likes.ErrUnavailable, "it would promise that nothing was applied")
	require.ErrorContains(t, err, "2 of 3 databases have applied their part")
	requireCount(t, s, 1, 1)
	requireCount(t, s, 3, 1)
	require.NoError(t, try(write(2, 1, true, 1), write(2, 3, true, 1)), "those of the others go on")

	adds := []store.Add{
		{Key: store.Key{Counter: likes.Views, Item: post(1)}, Event: likes.EventID{1}, At: start},
		{Key: store.Key{Counter: likes.Views, Item: post(2)}, Event: likes.EventID{1}, At: start},
	}
	err = s.Add(t.Context(), adds, nil, make([]store.Added, 2))
	require.ErrorIs(t, err, likes.ErrUncertain)
	require.NotErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorIs(t, s.Add(t.Context(), adds[1:], nil, make([]store.Added, 1)), likes.ErrUnavailable)
}

// TestWalkOverTombstones gives one database long runs of unliked edges where another has likes. With any page size,
// each like must appear once and in order.
func TestWalkOverTombstones(t *testing.T) {
	t.Parallel()
	for n := 1; n <= 3; n++ {
		s := newRaw(t, spread(n), files(t, n, sqlite.Open))
		random := rand.New(rand.NewPCG(uint64(n), 9)) //nolint:gosec // a test
		var ws, gone []store.Write
		var want []likes.Edge
		for id := likes.ItemID(1); id <= 60; id++ {
			for user := likes.UserID(1); user <= 8; user++ {
				w := write(user, id, true, 1)
				ws = append(ws, w)
				if shard.Slot(post(id))%n == 0 && id < 50 || random.IntN(3) == 0 {
					gone = append(gone, write(user, id, false, 2))
				} else {
					want = append(want, w.Edge)
				}
			}
		}
		commit(t, s, ws...)
		commit(t, s, gone...)
		for _, limit := range []int{1, 2, 3, 7, 50, store.MaxWalk} {
			var got []likes.Edge
			steps := 0
			for after := (likes.Edge{}); ; steps++ {
				page, err := s.WalkEdges(t.Context(), after, limit)
				require.NoError(t, err)
				require.LessOrEqual(t, len(page.Members), limit)
				for _, m := range page.Members {
					got = append(got, m.Edge)
				}
				if page.Next == (likes.Edge{}) {
					break
				}
				require.Positive(t, page.Next.Compare(after))
				after = page.Next
			}
			require.Equal(t, want, got, "%d databases, limit %d", n, limit)
			require.LessOrEqual(t, steps, n*(len(ws)/limit+1), "a step is about as long as it may be")
		}
	}
}

// TestWhatIsElsewhereIsNotSeen: rows left behind by a slot move are ignored.
func TestWhatIsElsewhereIsNotSeen(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	dbs := files(t, 2, sqlite.Open)
	slots := mapOf(2, map[int][]likes.ItemID{0: {1, 21, 22, 23, 24, 25, 26, 27, 28}, 1: {11, 12}})
	s := newRaw(t, slots, dbs)
	for id := likes.ItemID(21); id <= 28; id++ {
		commit(t, member(dbs[1]), write(1, id, true, 1), write(2, id, true, 1)) // left behind
	}
	commit(t, s, write(1, 1, true, 5), write(1, 11, true, 5), write(1, 12, true, 5))
	require.NoError(t, dbs[1].Exec(ctx, "update counters set count = 99 where item_id > 20"))

	for _, limit := range []int{1, 2, 3, 100} {
		liked, err := s.LikedBy(ctx, likes.Likes, 1, likes.Item{}, limit)
		require.NoError(t, err)
		var ids []likes.ItemID
		for _, m := range liked {
			ids = append(ids, m.Edge.Item.ID)
		}
		require.Equal(t, []likes.ItemID{12, 11, 1}[:min(limit, 3)], ids, "limit %d", limit)

		seen := 0
		for after := (likes.Edge{}); ; {
			page, err := s.WalkEdges(ctx, after, limit)
			require.NoError(t, err)
			seen += len(page.Members)
			if after = page.Next; after == (likes.Edge{}) {
				break
			}
		}
		require.Equal(t, 3, seen)

		checked := 0
		for after := (store.Key{}); ; {
			a, err := s.Audit(ctx, after, limit)
			require.NoError(t, err)
			require.Empty(t, a.Drifts)
			require.LessOrEqual(t, a.Checked, limit)
			checked += a.Checked
			if after = a.Next; after == (store.Key{}) {
				break
			}
		}
		require.Equal(t, 3, checked)
	}
	keys, err := s.Sample(ctx, 100)
	require.NoError(t, err)
	require.Len(t, keys, 3)
	totals, err := s.Totals(ctx, 1)
	require.NoError(t, err)
	require.Equal(t, map[likes.Counter]int64{likes.Likes: 3}, totals.Given)
	rest, err := s.Remains(ctx, 2)
	require.NoError(t, err)
	require.EqualValues(t, 8, rest.Edges, "it names the user, wherever it lies")
	require.NoError(t, s.BeginErase(ctx, []likes.UserID{2}, 0))
	_, err = s.StepErase(ctx, 2, 100)
	require.NoError(t, err)
	rest, err = s.Remains(ctx, 2)
	require.NoError(t, err)
	require.False(t, rest.Any())
}

// fill has users 1 to 3 like posts 1 to 9, three in each database.
func fill(t *testing.T, s committer) {
	t.Helper()
	var ws []store.Write
	for id := likes.ItemID(1); id <= 9; id++ {
		for user := likes.UserID(1); user <= 3; user++ {
			if user != 2 || id%2 == 0 {
				ws = append(ws, write(user, id, true, int64(user)))
			}
		}
	}
	commit(t, s, ws...)
}

// finish steps until the erasure is finished.
func finish(t *testing.T, s raw, user likes.UserID, limit int) store.Erasure {
	t.Helper()
	for range 100 {
		e, err := s.StepErase(t.Context(), user, limit)
		require.NoError(t, err)
		read, there, err := s.Erasure(t.Context(), user)
		require.NoError(t, err)
		require.True(t, there)
		require.Equal(t, e, read)
		if !e.Finished.IsZero() {
			return e
		}
	}
	require.FailNow(t, "the erasure does not end")
	return store.Erasure{}
}

// TestErasuresInterruptedBetweenDatabases leaves an erasure, and a merge, at every point
// between two databases where a crash can leave it, and goes on.
func TestErasuresInterruptedBetweenDatabases(t *testing.T) {
	t.Parallel()
	type dbStep func(ctx context.Context, dbs []storetest.Store, users []likes.UserID, into likes.UserID) error
	begin := func(c int) dbStep {
		return func(ctx context.Context, dbs []storetest.Store, users []likes.UserID, into likes.UserID) error {
			return dbs[c].BeginErase(ctx, users, into)
		}
	}
	announce := func(ctx context.Context, dbs []storetest.Store, users []likes.UserID, into likes.UserID) error {
		for _, db := range dbs {
			if err := db.AnnounceMerge(ctx, users[0], into); err != nil {
				return err
			}
		}
		return nil
	}
	step := func(c, limit int) dbStep {
		return func(ctx context.Context, dbs []storetest.Store, users []likes.UserID, _ likes.UserID) error {
			_, err := dbs[c].StepErase(ctx, users[0], limit)
			return err
		}
	}
	for name, before := range map[string][]dbStep{
		"begun in the first":            {begin(0)},
		"begun in two":                  {begin(0), begin(2)},
		"begun in all":                  {begin(0), begin(1), begin(2)},
		"announced, begun in the first": {announce, begin(0)},
		"half of one gone":              {begin(0), begin(1), begin(2), step(1, 2)},
		"one finished, one not begun":   {begin(0), begin(1), step(1, 100)},
		"two finished":                  {begin(0), begin(1), begin(2), step(1, 100), step(2, 100)},
		"two finished, half the first":  {begin(0), begin(1), begin(2), step(1, 100), step(2, 100), step(0, 2)},
	} {
		for _, into := range []likes.UserID{0, 2} {
			t.Run(fmt.Sprintf("%s into %d", name, into), func(t *testing.T) {
				t.Parallel()
				ctx := t.Context()
				dbs := files(t, 3, sqlite.Open)
				s := newRaw(t, thirds(), dbs)
				fill(t, s)
				_, err := s.PutFollow(ctx, store.Follow{Follower: 1, Followee: 3}, true)
				require.NoError(t, err)
				for _, do := range before {
					require.NoError(t, do(ctx, dbs, []likes.UserID{1}, into))
				}
				e, there, err := s.Erasure(ctx, 1)
				require.NoError(t, err)
				require.True(t, there)
				require.True(t, e.Finished.IsZero())
				require.Equal(t, into, e.Into)
				unfinished, err := s.Unfinished(ctx, 10)
				require.NoError(t, err)
				require.Equal(t, []likes.UserID{1}, unfinished)
				if into != 0 {
					require.ErrorIs(t, s.BeginErase(ctx, []likes.UserID{2}, 0), likes.ErrInvalid, "who receives cannot be erased")
					require.ErrorIs(t, s.BeginErase(ctx, []likes.UserID{1}, 3), likes.ErrInvalid, "it is into another one")
				}

				e = finish(t, s, 1, 2)
				require.EqualValues(t, 9, e.Edges)
				require.EqualValues(t, 1, e.Relations)
				require.Zero(t, e.Into)
				require.Equal(t, into != 0, e.Merged)
				rest, err := s.Remains(ctx, 1)
				require.NoError(t, err)
				require.False(t, rest.Any())
				unfinished, err = s.Unfinished(ctx, 10)
				require.NoError(t, err)
				require.Empty(t, unfinished)
				for id := likes.ItemID(1); id <= 9; id++ {
					want := int64(2) // 3, and 2 or who was merged into 2
					if into == 0 && id%2 == 1 {
						want = 1
					}
					requireCount(t, s, id, want)
				}
				for id := likes.ItemID(1); id <= 3; id++ {
					require.Equal(t, []store.Written{{Erased: true}}, commit(t, s, write(1, id, true, 100)))
				}
				again := finish(t, s, 1, 2)
				require.Equal(t, e, again, "repeating it changes nothing")
				if into != 0 {
					require.NoError(t, s.BeginErase(ctx, []likes.UserID{2}, 0))
				}
			})
		}
	}
}

// hesitant handles one row per step, like a database whose rows are being changed concurrently.
type hesitant struct{ file }

func (h hesitant) StepErase(ctx context.Context, user likes.UserID, _ int) (store.Erasure, error) {
	return h.file.StepErase(ctx, user, 1)
}

// TestDatabase0FinishesLast: an erasure that is finished in database 0 is finished everywhere.
func TestDatabase0FinishesLast(t *testing.T) {
	t.Parallel()
	dbs := files(t, 3, sqlite.Open)
	for n := 1; n < len(dbs); n++ {
		dbs[n] = hesitant{dbs[n].(file)} //nolint:forcetypeassert // as files made it
	}
	s := newRaw(t, thirds(), dbs)
	fill(t, s)
	require.NoError(t, s.BeginErase(t.Context(), []likes.UserID{1}, 0))
	for done := false; !done; {
		e, err := s.StepErase(t.Context(), 1, 100)
		require.NoError(t, err)
		done = !e.Finished.IsZero()
		first, _, err := dbs[0].Erasure(t.Context(), 1)
		require.NoError(t, err)
		require.Equal(t, done, !first.Finished.IsZero())
	}
}

// TestADatabaseThatErasesAgain: an erasure resumes in a database that was restored to an earlier state.
func TestADatabaseThatErasesAgain(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	dbs := files(t, 3, sqlite.Open)
	s := newRaw(t, thirds(), dbs)
	fill(t, s)
	for _, c := range []int{0, 2} {
		require.NoError(t, dbs[c].BeginErase(ctx, []likes.UserID{1}, 0))
		e, err := dbs[c].StepErase(ctx, 1, 100)
		require.NoError(t, err)
		require.False(t, e.Finished.IsZero())
	}
	require.NoError(t, dbs[1].BeginErase(ctx, []likes.UserID{1, 2}, 0))
	unfinished, err := s.Unfinished(ctx, 10)
	require.NoError(t, err)
	require.Equal(t, []likes.UserID{1}, unfinished, "what database 0 does not know has begun nowhere")
	finish(t, s, 1, 2)
	rest, err := s.Remains(ctx, 1)
	require.NoError(t, err)
	require.False(t, rest.Any())
}

// TestAMergeThatOneDatabaseHasLost: it was announced there, finished everywhere, and then a
// standby took over that lacks the last moments. Database 0 has forgotten who got the likes;
// the other one has not.
func TestAMergeThatOneDatabaseHasLost(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	dbs := files(t, 3, sqlite.Open)
	s := newRaw(t, thirds(), dbs)
	fill(t, s)
	for _, c := range []int{0, 2} {
		require.NoError(t, dbs[c].AnnounceMerge(ctx, 2, 3))
		require.NoError(t, dbs[c].BeginErase(ctx, []likes.UserID{2}, 3))
		for e := (store.Erasure{}); e.Finished.IsZero(); {
			var err error
			e, err = dbs[c].StepErase(ctx, 2, 100)
			require.NoError(t, err)
		}
	}
	require.NoError(t, dbs[1].AnnounceMerge(ctx, 2, 3))
	finish(t, s, 2, 100)
	rest, err := s.Remains(ctx, 2)
	require.NoError(t, err)
	require.False(t, rest.Any())
}

// TestAnErasureThatOneDatabaseCouldNotRecord: the call fails, and is not forgotten.
func TestAnErasureThatOneDatabaseCouldNotRecord(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	dbs := files(t, 3, sqlite.Open)
	s := newRaw(t, thirds(), dbs)
	fill(t, s)
	require.NoError(t, dbs[2].(file).Close()) //nolint:forcetypeassert // as files made it
	err := s.BeginErase(ctx, []likes.UserID{1, 2}, 0)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "database 2")
	_, err = s.StepErase(ctx, 1, 100)
	require.ErrorIs(t, err, likes.ErrUnavailable, "not finished while one may hold likes")
	unfinished, err := s.Unfinished(ctx, 10)
	require.NoError(t, err)
	require.ElementsMatch(t, []likes.UserID{1, 2}, unfinished)

	// Without database 0 nothing is recorded anywhere.
	dbs = files(t, 3, sqlite.Open)
	s = newRaw(t, thirds(), dbs)
	require.NoError(t, dbs[0].(file).Close()) //nolint:forcetypeassert // as files made it
	require.ErrorIs(t, s.BeginErase(ctx, []likes.UserID{1}, 0), likes.ErrUnavailable)
	for _, db := range dbs[1:] {
		_, there, err := db.Erasure(ctx, 1)
		require.NoError(t, err)
		require.False(t, there)
	}
}

// TestARecordThatIsMissingInOneDatabase, as after a restore, is recreated, unless the merge target is no longer known.
func TestARecordThatIsMissingInOneDatabase(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	dbs := files(t, 3, sqlite.Open)
	s := newRaw(t, thirds(), dbs)
	fill(t, s)
	require.NoError(t, s.BeginErase(ctx, []likes.UserID{1}, 0))
	require.NoError(t, s.BeginErase(ctx, []likes.UserID{2}, 3))
	finish(t, s, 1, 100)
	finish(t, s, 2, 100)
	require.NoError(t, dbs[1].Exec(ctx, "delete from erasures"))
	for _, user := range []likes.UserID{1, 2} {
		e, there, err := s.Erasure(ctx, user)
		require.NoError(t, err)
		require.True(t, there && e.Finished.IsZero(), "it is not so everywhere")
	}
	finish(t, s, 1, 100)
	_, err := s.StepErase(ctx, 2, 100)
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "schema up")
}

// TestDirtyRowsOfSeveralDatabases checks that a batch leaves one row in each database, that ids identify the database,
// and that cleaning one row keeps the others.
func TestDirtyRowsOfSeveralDatabases(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	s := newRaw(t, thirds(), files(t, 3, sqlite.OpenCached))
	var told int64
	c := store.Commit{Writes: []store.Write{write(1, 1, true, 1), write(1, 2, true, 1), write(1, 3, true, 1)}, Dirty: &told}
	require.NoError(t, s.Commit(ctx, c, make([]store.Written, 3)))
	for n := range int64(5) { // the last database has more than the others
		commit(t, s, write(2, 3, n%2 == 0, n))
	}
	n, oldest, err := s.DirtyRows(ctx, 100)
	require.NoError(t, err)
	require.Equal(t, 8, n)
	require.Positive(t, oldest)
	n, _, err = s.DirtyRows(ctx, 4)
	require.NoError(t, err)
	require.Equal(t, 4, n, "counted up to the limit")

	rows, err := s.Dirty(ctx, 0, 4)
	require.NoError(t, err)
	require.Len(t, rows, 4)
	for i, id := range []likes.ItemID{1, 2, 3} {
		require.Equal(t, []store.CacheKey{{Counter: likes.Likes, Item: post(id), User: 1}}, rows[i].Keys, "one of each in turn")
		require.EqualValues(t, i, rows[i].ID/(store.MaxDirtyID+1), "the id says whose it is")
	}
	require.Equal(t, rows[0].ID, told)
	require.NoError(t, s.Clean(ctx, []int64{told, rows[2].ID, 200 * (store.MaxDirtyID + 1)}))
	n, _, err = s.DirtyRows(ctx, 100)
	require.NoError(t, err)
	require.Equal(t, 6, n)
	rows, err = s.Dirty(ctx, 0, 1)
	require.NoError(t, err)
	require.Equal(t, post(2), rows[0].Keys[0].Item)

	var none int64 = -1
	require.NoError(t, s.Commit(ctx, store.Commit{Replay: true, Writes: []store.Write{write(1, 1, true, 0)}, Dirty: &none}, make([]store.Written, 1)))
	require.Zero(t, none)
}

// TestForgetIsBounded, however few of the events are where.
func TestForgetIsBounded(t *testing.T) {
	t.Parallel()
	s := newRaw(t, thirds(), files(t, 3, sqlite.Open))
	var adds []store.Add
	for id, n := range map[likes.ItemID]int{1: 2, 2: 20, 3: 7} {
		for i := range n {
			adds = append(adds, store.Add{Key: store.Key{Counter: likes.Views, Item: post(id)}, Event: likes.EventID{byte(i + 1)}, At: start})
		}
	}
	slices.SortFunc(adds, store.Add.Compare)
	require.NoError(t, s.Add(t.Context(), adds, nil, make([]store.Added, len(adds))))
	for _, step := range []struct{ limit, want int }{{1, 1}, {2, 2}, {10, 10}, {100, 16}, {5, 0}} {
		n, err := s.Forget(t.Context(), start.Add(time.Second), step.limit)
		require.NoError(t, err)
		require.Equal(t, step.want, n, "limit %d", step.limit)
	}
}

// TestTotalsOfManyPages has more likes and items of a user than are read at once.
func TestTotalsOfManyPages(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	s := newRaw(t, spread(3), files(t, 3, sqlite.Open))
	const items, owned = 2300, 1200
	owner := likes.UserID(7)
	var ws []store.Write
	for id := likes.ItemID(1); id <= items; id++ {
		ws = append(ws, write(owner, id, true, 1))
	}
	commit(t, s, ws...)
	totals, err := s.Totals(ctx, owner)
	require.NoError(t, err)
	require.Equal(t, map[likes.Counter]int64{likes.Likes: items}, totals.Given)
	require.NoError(t, s.Exec(ctx, fmt.Sprintf("insert into items (item_type, item_id, owner_id, level, state, hide_counts) "+
		"with recursive n(i) as (select 1 union all select i + 1 from n where i < %d) select 1, i, 7, 1, 1 + (i %% 10 = 0), i %% 5 = 1 from n", owned)))
	totals, err = s.Totals(ctx, owner)
	require.NoError(t, err)
	const hidden = owned / 10
	require.Equal(t, store.Totals{
		Given:          map[likes.Counter]int64{likes.Likes: items - hidden},
		Received:       map[likes.Counter]int64{likes.Likes: owned - hidden - owned/5},
		ReceivedHidden: map[likes.Counter]int64{likes.Likes: owned / 5},
	}, totals)
}
