package spool_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store/datadir"
	"likectl/testcontainers/support/childtest"
	"likectl/testcontainers/support/memory"
)

func TestMain(m *testing.M) {
	childtest.Main(roles)
	goleak.VerifyTestMain(m)
}

var roomy = spool.Config{MaxEntries: 1_000_000, MaxBytes: 1 << 30, Log: slog.New(slog.DiscardHandler)}

func open(tb testing.TB, path string, cfg spool.Config) *spool.Spool {
	tb.Helper()
	s, err := spool.Open(tb.Context(), path, cfg)
	require.NoError(tb, err)
	tb.Cleanup(func() { _ = s.Close(context.Background()) }) // most tests have closed it
	return s
}

func newSpool(tb testing.TB) (s *spool.Spool, path string) {
	tb.Helper()
	path = spool.PathIn(tb.TempDir())
	return open(tb, path, roomy), path
}

func reopen(tb testing.TB, s *spool.Spool, path string) *spool.Spool {
	tb.Helper()
	require.NoError(tb, s.Close(tb.Context()))
	return open(tb, path, roomy)
}

var start = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

// op is the n-th operation of a user on an item.
func op(kind likes.Op, user likes.UserID, item likes.ItemID, n int) likes.Mutation {
	return likes.Mutation{
		Op: kind, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: item}, User: user},
		Fixed: likes.ClockAt(start.Add(time.Duration(n)*time.Microsecond), 1),
	}
}

func view(n int) likes.Mutation {
	e := likes.EventID{}
	binary.BigEndian.PutUint64(e[8:], uint64(n)+1)
	return likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: likes.Item{Type: 1, ID: 1}}, Event: e}
}

// taker applies and records.
type taker struct {
	got []likes.Mutation
	// errs answers the operations on an item.
	errs map[likes.ItemID]error
}

func (a *taker) apply(_ context.Context, ms []likes.Mutation) []likes.Result {
	a.got = append(a.got, ms...)
	out := make([]likes.Result, len(ms))
	for i, m := range ms {
		out[i] = likes.Result{Outcome: likes.Changed, Err: a.errs[m.Edge.Item.ID]}
	}
	return out
}

func drain(tb testing.TB, s *spool.Spool, apply spool.ApplyFunc) {
	tb.Helper()
	for s.Len() > 0 {
		n, err := s.Drain(tb.Context(), 100, apply)
		require.NoError(tb, err)
		require.Positive(tb, n)
	}
}

func TestWhatIsAppendedIsHandedOverInOrderOnce(t *testing.T) {
	s, path := newSpool(t)
	var want []likes.Mutation
	for n := range 250 {
		ms := []likes.Mutation{op(likes.Set, 1+likes.UserID(n), 1, n), op(likes.Clear, 1+likes.UserID(n), 1, n), view(n)}
		require.NoError(t, s.Append(t.Context(), ms))
		want = append(want, ms...)
	}
	require.Equal(t, 750, s.Len())
	s = reopen(t, s, path)
	require.Equal(t, 750, s.Len())

	var a taker
	n, err := s.Drain(t.Context(), 100, a.apply)
	require.NoError(t, err)
	require.Equal(t, 100, n)
	require.Equal(t, 650, s.Len())
	s = reopen(t, s, path)
	drain(t, s, a.apply)
	require.Equal(t, want, a.got)
	require.Zero(t, s.Bytes())
	require.Zero(t, s.Oldest())
	s = reopen(t, s, path)
	require.Zero(t, s.Len())
	n, err = s.Drain(t.Context(), 100, func(context.Context, []likes.Mutation) []likes.Result {
		t.Fatal("nothing waits")
		return nil
	})
	require.NoError(t, err)
	require.Zero(t, n)
}

func TestOnlyWhatCanBeAppliedTwiceIsTaken(t *testing.T) {
	s, _ := newSpool(t)
	issued := op(likes.Set, 1, 1, 1)
	issued.Fixed = 0
	seen := op(likes.Set, 1, 1, 1)
	seen.After = seen.Fixed
	noEvent := view(1)
	noEvent.Event = likes.EventID{}
	for name, m := range map[string]likes.Mutation{"no fixed clock": issued, "not later than": seen, "event id is missing": noEvent, "user_id": op(likes.Set, 0, 1, 1)} {
		err := s.Append(t.Context(), []likes.Mutation{op(likes.Set, 1, 1, 1), m})
		require.ErrorIs(t, err, likes.ErrInvalid)
		require.ErrorContains(t, err, name)
		require.ErrorContains(t, err, "mutation 1")
	}
	require.ErrorIs(t, s.Append(t.Context(), nil), likes.ErrInvalid)
	require.ErrorIs(t, s.Append(t.Context(), make([]likes.Mutation, likes.MaxApply+1)), likes.ErrInvalid)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, s.Append(ended, []likes.Mutation{view(1)}), likes.ErrUnavailable)
	require.Zero(t, s.Len())

	caused := view(1)
	caused.Edge.User = 7
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{caused}))
	var a taker
	drain(t, s, a.apply)
	require.Equal(t, []likes.Mutation{view(1)}, a.got, "who caused an event is not kept")
}

func TestAFullSpoolRefusesAllOfACallAndKeepsWhatItHas(t *testing.T) {
	for name, cfg := range map[string]spool.Config{
		"entries": {MaxEntries: 3, MaxBytes: 1 << 20, Log: roomy.Log},
		"bytes":   {MaxEntries: 100, MaxBytes: 150, Log: roomy.Log}, // an entry of these is 43
	} {
		t.Run(name, func(t *testing.T) {
			path := spool.PathIn(t.TempDir())
			s := open(t, path, cfg)
			two := []likes.Mutation{op(likes.Set, 1, 1, 1), op(likes.Set, 2, 1, 1)}
			require.NoError(t, s.Append(t.Context(), two))
			for range 2 {
				err := s.Append(t.Context(), two)
				require.ErrorIs(t, err, likes.ErrOverloaded)
				require.ErrorContains(t, err, "nothing was kept")
				require.Equal(t, 2, s.Len())
				require.NoError(t, s.Close(t.Context()))
				s = open(t, path, cfg)
			}
			require.NoError(t, s.Append(t.Context(), two[:1]))
			require.ErrorIs(t, s.Append(t.Context(), two[:1]), likes.ErrOverloaded)

			// Rejected entries count towards the limits.
			a := taker{errs: map[likes.ItemID]error{1: likes.ErrNotFound}}
			drain(t, s, a.apply)
			require.Equal(t, 3, s.Aside())
			require.ErrorIs(t, s.Append(t.Context(), two[:1]), likes.ErrOverloaded)
		})
	}
	for _, cfg := range []spool.Config{{}, {MaxEntries: 1, Log: roomy.Log}, {MaxBytes: 1, Log: roomy.Log}, {MaxEntries: 1, MaxBytes: 1}} {
		_, err := spool.Open(t.Context(), spool.PathIn(t.TempDir()), cfg)
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
}

func TestPoisonIsMovedAsideAndHoldsNobodyUp(t *testing.T) {
	var log bytes.Buffer
	path := spool.PathIn(t.TempDir())
	cfg := roomy
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	s := open(t, path, cfg)
	var ms []likes.Mutation
	for item := range likes.ItemID(6) {
		ms = append(ms, op(likes.Set, 1, item+1, 1))
	}
	require.NoError(t, s.Append(t.Context(), ms))
	a := taker{errs: map[likes.ItemID]error{
		1: likes.Errorf(likes.ErrNotFound, "item post:1 is not registered"),
		2: likes.Errorf(likes.ErrUnavailable, "away again"),
		3: likes.ErasedError(1),
		5: likes.Errorf(likes.ErrInvalid, "no such thing"),
		6: likes.Errorf(likes.ErrUncertain, "perhaps"),
	}}
	n, err := s.Drain(t.Context(), 100, a.apply)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.Equal(t, 4, n)
	require.Equal(t, 2, s.Len(), "what may be tried again stays")
	require.Equal(t, 2, s.Aside())
	require.Contains(t, log.String(), "first_reason=\"item post:1 is not registered\"")
	require.Contains(t, log.String(), "entries=2")
	require.Contains(t, log.String(), "erased users")
	require.NoError(t, s.Close(t.Context()))

	s = open(t, path, cfg)
	require.Equal(t, 2, s.Len())
	require.Equal(t, 2, s.Aside())
	var b taker
	drain(t, s, b.apply)
	require.Equal(t, []likes.Mutation{ms[1], ms[5]}, b.got)

	v, err := spool.OpenView(t.Context(), path)
	require.NoError(t, err)
	aside, err := v.Rejected(t.Context(), 0, 10)
	require.NoError(t, err)
	require.NoError(t, v.Close())
	require.Len(t, aside, 2)
	require.Equal(t, ms[0], aside[0].Mutation)
	require.Equal(t, "item post:1 is not registered", aside[0].Reason)
	require.Equal(t, ms[4], aside[1].Mutation)
	require.WithinDuration(t, time.Now(), aside[1].RejectedAt, time.Minute)
}

func TestAnAnswerOfAnotherLengthRemovesNothing(t *testing.T) {
	s, _ := newSpool(t)
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{view(1), view(2)}))
	n, err := s.Drain(t.Context(), 10, func(context.Context, []likes.Mutation) []likes.Result { return make([]likes.Result, 1) })
	require.ErrorContains(t, err, "1 results for 2 entries")
	require.Zero(t, n)
	require.Equal(t, 2, s.Len())
	_, err = s.Drain(t.Context(), 0, nil)
	require.ErrorIs(t, err, likes.ErrInvalid)
	_, err = s.Drain(t.Context(), likes.MaxApply+1, nil)
	require.ErrorIs(t, err, likes.ErrInvalid)
}

// TestWhatIsMovedAsideKeepsItsID rejects again and again, with and without a
// restart, while nothing or an older entry waits.
func TestWhatIsMovedAsideKeepsItsID(t *testing.T) {
	for waiting := range 2 {
		s, path := newSpool(t)
		a := taker{errs: map[likes.ItemID]error{1: likes.ErrNotFound, 2: likes.ErrUnavailable}}
		for range waiting {
			require.NoError(t, s.Append(t.Context(), []likes.Mutation{op(likes.Set, 1, 2, 1)}))
		}
		for n := range 4 {
			require.NoError(t, s.Append(t.Context(), []likes.Mutation{op(likes.Set, 1, 1, n)}))
			moved, err := s.Drain(t.Context(), 10, a.apply)
			require.Equal(t, waiting > 0, errors.Is(err, likes.ErrUnavailable))
			require.Equal(t, 1, moved)
			require.Equal(t, n+1, s.Aside())
			require.Equal(t, waiting, s.Len())
			if n%2 == 1 {
				s = reopen(t, s, path)
			}
		}
	}
}

// TestDamagedEntriesAreMovedAside damages one entry under an open spool, and one
// before it is opened.
func TestDamagedEntriesAreMovedAside(t *testing.T) {
	s, path := newSpool(t)
	ms := []likes.Mutation{op(likes.Set, 1, 1, 1), op(likes.Set, 2, 1, 1), op(likes.Set, 3, 1, 1)}
	require.NoError(t, s.Append(t.Context(), ms))
	require.NoError(t, s.Exec(t.Context(), "UPDATE entries SET data = x'00' WHERE id = 1"))
	var a taker
	n, err := s.Drain(t.Context(), 1, a.apply)
	require.NoError(t, err)
	require.Equal(t, 1, n)
	require.Empty(t, a.got)
	require.Equal(t, 1, s.Aside())
	require.NoError(t, s.Exec(t.Context(), "UPDATE entries SET data = zeroblob(length(data)) WHERE id = 2"))

	s = reopen(t, s, path)
	require.Equal(t, 1, s.Len())
	require.Equal(t, 2, s.Aside())
	drain(t, s, a.apply)
	require.Equal(t, ms[2:], a.got)
	for user := range likes.UserID(2) { // their user is still known
		n, err := s.DeleteUsers(t.Context(), []likes.UserID{user + 1})
		require.NoError(t, err)
		require.Equal(t, 1, n)
	}
	require.Zero(t, s.Aside())
}

func TestLatestIsTheNewestByItsClock(t *testing.T) {
	s, path := newSpool(t)
	newest := op(likes.Clear, 1, 1, 30)
	likedAt := op(likes.Set, 1, 2, 20)
	likedAt.LikedAt = start.Add(-time.Hour)
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{
		op(likes.Set, 1, 1, 10), newest, op(likes.Set, 1, 1, 20), op(likes.Set, 1, 1, 30), likedAt, view(1),
	}))
	for range 2 {
		m, ok := s.Latest(newest.Edge)
		require.True(t, ok)
		require.Equal(t, newest, m)
		m, ok = s.Latest(likedAt.Edge)
		require.True(t, ok)
		require.Equal(t, likedAt, m)
		_, ok = s.Latest(op(likes.Set, 2, 1, 1).Edge)
		require.False(t, ok)
		s = reopen(t, s, path)
	}
	var a taker
	_, err := s.Drain(t.Context(), 1, a.apply)
	require.NoError(t, err)
	m, ok := s.Latest(newest.Edge)
	require.True(t, ok, "an older one was applied")
	require.Equal(t, newest, m)
	_, err = s.Drain(t.Context(), 1, a.apply)
	require.NoError(t, err)
	_, ok = s.Latest(newest.Edge)
	require.False(t, ok, "what is left is older than what was applied")
}

func TestOldestIsTheAgeOfTheFirst(t *testing.T) {
	s, path := newSpool(t)
	require.Zero(t, s.Oldest())
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{view(1)}))
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{view(2)}))
	require.NoError(t, s.Exec(t.Context(), "UPDATE entries SET spooled_at = spooled_at - 3600000000 WHERE id = 2"))
	require.Less(t, s.Oldest(), time.Minute)
	var a taker
	_, err := s.Drain(t.Context(), 1, a.apply)
	require.NoError(t, err)
	require.InDelta(t, time.Hour, s.Oldest(), float64(time.Minute))
	s = reopen(t, s, path)
	require.InDelta(t, time.Hour, s.Oldest(), float64(time.Minute))
}

// TestBytesAreThoseOfTheFile compares the spool's size accounting with the file's size.
func TestBytesAreThoseOfTheFile(t *testing.T) {
	s, path := newSpool(t)
	for n := range 50 {
		ms := make([]likes.Mutation, likes.MaxApply)
		for i := range ms {
			ms[i] = op(likes.Set, likes.UserID(1<<40+i), likes.ItemID(1<<40+n), n)
		}
		require.NoError(t, s.Append(t.Context(), ms))
	}
	counted := float64(s.Bytes())
	require.NoError(t, s.Close(t.Context()))
	info, err := os.Stat(path)
	require.NoError(t, err)
	t.Logf("counted %.1f bytes an entry, the file has %.1f", counted/50_000, float64(info.Size())/50_000)
	require.InEpsilon(t, counted, float64(info.Size()), 0.1)
}

func TestAUserIsDeletedFromTheFileToo(t *testing.T) {
	s, path := newSpool(t)
	const user = 0x1122334455667788 >> 1
	var trace [8]byte // as SQLite writes the number of a row
	binary.BigEndian.PutUint64(trace[:], user)
	other := op(likes.Set, 2, 1, 1)
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{op(likes.Set, user, 1, 1), op(likes.Set, user, 2, 1), other, op(likes.Set, user, 3, 1)}))
	a := taker{errs: map[likes.ItemID]error{2: likes.ErrNotFound}}
	_, err := s.Drain(t.Context(), 2, a.apply) // one is applied, one moved aside, two wait
	require.NoError(t, err)
	require.True(t, inFiles(t, path, trace[:]), "the test looks for what is there")

	n, err := s.DeleteUsers(t.Context(), []likes.UserID{user})
	require.NoError(t, err)
	require.Equal(t, 2, n)
	require.False(t, inFiles(t, path, trace[:]))
	require.Equal(t, 1, s.Len())
	require.Zero(t, s.Aside())
	_, ok := s.Latest(op(likes.Set, user, 3, 1).Edge)
	require.False(t, ok)
	_, ok = s.Latest(other.Edge)
	require.True(t, ok)
	n, err = s.DeleteUsers(t.Context(), []likes.UserID{user})
	require.NoError(t, err)
	require.Zero(t, n)
	_, err = s.DeleteUsers(t.Context(), []likes.UserID{0})
	require.ErrorIs(t, err, likes.ErrInvalid)
	bytes := s.Bytes()
	s = reopen(t, s, path)
	require.Equal(t, bytes, s.Bytes())
	require.Equal(t, 1, s.Len())
}

func inFiles(t *testing.T, path string, what []byte) bool {
	t.Helper()
	for _, suffix := range []string{"", "-wal"} {
		// Another process reads the file, because closing a descriptor here would drop this process's database locks.
		all, err := readElsewhere(t, path+suffix)
		require.NoError(t, err)
		if bytes.Contains(all, what) {
			return true
		}
	}
	return false
}

// TestAnErasedEntryInFlightDoesNotComeBack deletes a user while an entry is being
// applied, and appends a new one meanwhile.
func TestAnErasedEntryInFlightDoesNotComeBack(t *testing.T) {
	s, path := newSpool(t)
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{op(likes.Set, 1, 1, 1)}))
	n, err := s.Drain(t.Context(), 10, func(ctx context.Context, ms []likes.Mutation) []likes.Result {
		n, err := s.DeleteUsers(ctx, []likes.UserID{1})
		require.NoError(t, err)
		require.Equal(t, 1, n)
		require.NoError(t, s.Append(ctx, []likes.Mutation{op(likes.Set, 2, 1, 1)}))
		return []likes.Result{{Err: likes.Errorf(likes.ErrNotFound, "gone")}}
	})
	require.NoError(t, err)
	require.Equal(t, 1, n)
	require.Zero(t, s.Aside())
	require.Equal(t, 1, s.Len(), "the new entry is another one")
	s = reopen(t, s, path)
	require.Zero(t, s.Aside())
	require.Equal(t, 1, s.Len())
}

func TestASecondProcessIsKeptOut(t *testing.T) {
	s, path := newSpool(t)
	_, err := spool.Open(t.Context(), path, roomy)
	var locked *datadir.LockedError
	require.ErrorAs(t, err, &locked)
	require.Equal(t, os.Getpid(), locked.PID)
	require.NoError(t, s.Close(t.Context()))
	require.NoError(t, open(t, path, roomy).Close(t.Context()))
	require.ErrorIs(t, s.Append(t.Context(), []likes.Mutation{view(1)}), likes.ErrUnavailable)
	_, err = s.Drain(t.Context(), 1, nil)
	require.NoError(t, err, "it was empty")
}

func TestANewerFileAndADamagedOneAreRefused(t *testing.T) {
	s, path := newSpool(t)
	require.NoError(t, s.Exec(t.Context(), "PRAGMA user_version = 2"))
	require.NoError(t, s.Close(t.Context()))
	_, err := spool.Open(t.Context(), path, roomy)
	require.ErrorContains(t, err, "a newer version has written it")
	_, err = spool.OpenView(t.Context(), path)
	require.ErrorContains(t, err, "schema is 2")

	require.NoError(t, os.WriteFile(path, bytes.Repeat([]byte("not a database\n"), 1000), 0o600))
	_, err = spool.Open(t.Context(), path, roomy)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "is damaged or not a database")
}

func TestTheFolderIsPrivate(t *testing.T) {
	_, path := newSpool(t)
	info, err := os.Stat(filepath.Dir(path))
	require.NoError(t, err)
	require.Equal(t, fs.ModeDir|0o700, info.Mode())
	info, err = os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o600), info.Mode())
}

func TestItCanBeLookedAtWhileItIsUsed(t *testing.T) {
	s, path := newSpool(t)
	_, err := spool.OpenView(t.Context(), path+"x")
	require.ErrorIs(t, err, fs.ErrNotExist)
	ms := []likes.Mutation{op(likes.Set, 1, 1, 1), view(1), op(likes.Clear, 1, 1, 2)}
	require.NoError(t, s.Append(t.Context(), ms))
	look := func() spool.Status {
		v, err := spool.OpenView(t.Context(), path)
		require.NoError(t, err)
		st, err := v.Status(t.Context())
		require.NoError(t, err)
		es, err := v.Entries(t.Context(), 1, 2)
		require.NoError(t, err)
		require.Len(t, es, min(2, max(0, st.Entries-1)))
		for i, e := range es {
			require.NoError(t, e.Err)
			require.Equal(t, ms[i+1], e.Mutation)
		}
		require.NoError(t, v.Close())
		return st
	}
	st := look()
	require.Equal(t, 3, st.Entries)
	require.Equal(t, s.Bytes(), st.Bytes)
	require.WithinDuration(t, time.Now(), st.Oldest, time.Minute)
	require.Equal(t, st.Oldest, st.Newest)
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{view(2)}), "the view held nothing up")
	require.NoError(t, s.Close(t.Context()))
	require.Equal(t, 4, look().Entries)
	s = open(t, path, roomy)
	var a taker
	drain(t, s, a.apply)
	require.Equal(t, spool.Status{}, look())
}

// TestConcurrentUseLosesNothing appends, drains and reads concurrently. The result must equal applying everything in
// order.
func TestConcurrentUseLosesNothing(t *testing.T) {
	const writers, each = 8, 60
	s, _ := newSpool(t)
	got, want := memory.New(), memory.New()
	var writing, all sync.WaitGroup
	calls := make([][][]likes.Mutation, writers)
	for w := range writers {
		for n := range each {
			kind := likes.Set
			if n%3 == 2 {
				kind = likes.Clear
			}
			calls[w] = append(calls[w], []likes.Mutation{op(kind, 1+likes.UserID(n%5), 1+likes.ItemID(w%3), n*writers+w), view(w*each + n)})
		}
		writing.Go(func() {
			for _, c := range calls[w] {
				require.NoError(t, s.Append(t.Context(), c))
				if m, ok := s.Latest(c[0].Edge); ok {
					require.Equal(t, c[0].Edge, m.Edge)
				}
			}
		})
	}
	written := make(chan struct{})
	all.Go(func() { writing.Wait(); close(written) })
	for range 2 {
		all.Go(func() {
			for {
				_, err := s.Drain(t.Context(), 7, got.Apply)
				require.NoError(t, err)
				select {
				case <-written:
					if s.Len() == 0 {
						return
					}
				default:
				}
			}
		})
	}
	all.Wait()
	for _, w := range calls {
		for _, c := range w {
			for _, r := range want.Apply(t.Context(), c) {
				require.NoError(t, r.Err)
			}
		}
	}
	requireEqual(t, want, got)
	require.Zero(t, s.Bytes())
}

// requireEqual compares what two services know of the tests' edges and tallies.
func requireEqual(t *testing.T, want, got likes.Service) {
	t.Helper()
	items := []likes.Item{{Type: 1, ID: 1}, {Type: 1, ID: 2}, {Type: 1, ID: 3}}
	for _, c := range []likes.Counter{likes.Likes, likes.Views} {
		a, b := want.Counts(t.Context(), c, items, nil), got.Counts(t.Context(), c, items, nil)
		for i := range items {
			require.NoError(t, errors.Join(a[i].Err, b[i].Err))
			require.Equal(t, a[i].N, b[i].N, "%v of %v", c, items[i])
		}
	}
	for user := range likes.UserID(20) {
		require.Equal(t, want.Has(t.Context(), likes.Likes, user+1, items, nil), got.Has(t.Context(), likes.Likes, user+1, items, nil))
	}
}

func TestWhatWasMovedAsideCanBeDiscarded(t *testing.T) {
	s, path := newSpool(t)
	ms := []likes.Mutation{op(likes.Set, 5, 1, 10), op(likes.Set, 3, 1, 10), op(likes.Set, 5, 2, 10), op(likes.Set, 4, 1, 10), op(likes.Set, 9, 1, 10)}
	require.NoError(t, s.Append(t.Context(), ms))
	_, err := s.Drain(t.Context(), 4, func(_ context.Context, ms []likes.Mutation) []likes.Result {
		out := make([]likes.Result, len(ms))
		for i := range out {
			out[i].Err = likes.Errorf(likes.ErrNotFound, "no such item")
		}
		return out
	})
	require.NoError(t, err)
	require.Equal(t, 4, s.Aside())
	users, err := s.RejectedUsers(t.Context(), 0, 2)
	require.NoError(t, err)
	require.Equal(t, []likes.UserID{3, 4}, users)
	users, err = s.RejectedUsers(t.Context(), 4, 2)
	require.NoError(t, err)
	require.Equal(t, []likes.UserID{5}, users, "each once")

	n, err := s.Discard(t.Context(), 1, 77, 5) // 5 waits, and has been acknowledged
	require.NoError(t, err)
	require.Equal(t, 1, n)
	require.Equal(t, 3, s.Aside())
	require.Equal(t, 1, s.Len())
	n, err = s.Discard(t.Context())
	require.NoError(t, err)
	require.Equal(t, 3, n)
	require.Zero(t, s.Aside())
	users, err = s.RejectedUsers(t.Context(), 0, 2)
	require.NoError(t, err)
	require.Empty(t, users)
	bytes := s.Bytes()
	s = reopen(t, s, path)
	require.Equal(t, bytes, s.Bytes())
	require.Equal(t, 1, s.Len())
	require.Zero(t, s.Aside())
}

// Full predicts whether Append will fail.
func TestFullIsWhenALikeIsRefused(t *testing.T) {
	for _, cfg := range []spool.Config{
		{MaxEntries: 3, MaxBytes: 1 << 20, Log: slog.New(slog.DiscardHandler)},
		{MaxEntries: 1000, MaxBytes: 200, Log: slog.New(slog.DiscardHandler)},
	} {
		s, err := spool.Open(t.Context(), filepath.Join(t.TempDir(), "spool", "spool.db"), cfg)
		require.NoError(t, err)
		for u := likes.UserID(1); ; u++ {
			full := s.Full()
			m := likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1 << 40}, User: u}, Fixed: likes.ClockAt(time.Now(), 4)}
			err := s.Append(t.Context(), []likes.Mutation{m})
			if full {
				break // an operation that is smaller than most may fit
			}
			require.NoError(t, err)
			require.Less(t, u, likes.UserID(10))
		}
		require.NoError(t, s.Close(t.Context()))
	}
}

// TestWhatIsNotTakenKeepsNobodyWaiting: one partition or database may reject its entries for hours, which must not
// block the others.
func TestWhatIsNotTakenKeepsNobodyWaiting(t *testing.T) {
	s, _ := newSpool(t)
	for n := range 25 {
		require.NoError(t, s.Append(t.Context(), []likes.Mutation{op(likes.Set, 1+likes.UserID(n), 1, n)}))
	}
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{op(likes.Set, 1, 2, 99)}))
	a := taker{errs: map[likes.ItemID]error{1: likes.Errorf(likes.ErrUnavailable, "not enough replicas")}}
	for range 3 {
		_, err := s.Drain(t.Context(), 10, a.apply)
		require.ErrorIs(t, err, likes.ErrUnavailable)
	}
	require.Equal(t, 25, s.Len(), "the like of item 2 has left")
	a.errs = nil
	drain(t, s, a.apply)
}
