package visibility_test

import (
	"context"
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/memory"
)

// fleet is guards with one database and a shared cache, whose entries never expire.
type fleet struct {
	*database
	run     byte   // of the database's server
	commits uint64 // other than those in the journal
	entries sync.Map
	down    error
}

var followersItem = post(77)

func newFleet(t *testing.T) *fleet {
	f := &fleet{run: 1, database: &database{source: &source{Service: memory.New()}, items: map[likes.Item]visibility.Item{}, ties: map[visibility.Tie]bool{}}}
	f.setLevel(t, openItem, visibility.Public)
	f.setLevel(t, followersItem, visibility.Followers)
	return f
}

func (f *fleet) get(_ context.Context, names []string) ([]string, error) {
	values := make([]string, len(names))
	for i, name := range names {
		value, _ := f.entries.Load(name)
		values[i], _ = value.(string)
	}
	return values, f.down
}

func (f *fleet) put(_ context.Context, names, values []string) {
	for i, name := range names {
		f.entries.Store(name, values[i])
	}
}

// start returns a guard that has cached the items.
func (f *fleet) start(t *testing.T) *visibility.Guard {
	follower, polls, seen := journal.New(), new(journal.History), 0
	read := func(context.Context) ([]journal.Bucket, error) {
		f.lock.Lock()
		defer f.lock.Unlock()
		if f.journalDown.Load() {
			return nil, likes.ErrUnavailable
		}
		at, buckets := journal.Position{f.run}, slices.Clone(f.changed[seen:])
		if polls.Last()[0] != f.run {
			buckets = []journal.Bucket{journal.All}
		}
		seen, f.commits = len(f.changed), f.commits+1
		binary.BigEndian.PutUint64(at[8:], f.commits)
		polls.Add(at, time.Now())
		return buckets, nil
	}
	go follower.FollowAll(t.Context(), []journal.Reader{read}, time.Second, slog.New(slog.DiscardHandler))
	g, _ := newGuard(t, func(c *visibility.Config) {
		c.Source, c.Rows, c.Journal = f.source, f.database, follower
		c.Sharing = &visibility.Sharing{On: func() bool { return true }, Get: f.get, Put: f.put, Polls: polls, Key: func() [16]byte { return [16]byte{1} }}
	})
	time.Sleep(1100 * time.Millisecond)
	sees(t, g, visibility.Anonymous)
	return g
}

func sees(t *testing.T, g *visibility.Guard, viewer likes.UserID) [2]bool {
	return [2]bool{visible(t, g, viewer, openItem), visible(t, g, viewer, followersItem)}
}

func TestSharing_ReadsAViewerOnce(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		f := newFleet(t)
		f.setTie(t, visibility.Tie{User: 2, Other: int64(owner)}, true)
		f.setTie(t, visibility.Tie{User: 3, Type: 1, Other: int64(openItem.ID)}, true)
		for other := range int64(2000) {
			f.setTie(t, visibility.Tie{User: 3, Follow: true, Other: int64(owner) + other%50}, true)
			f.setTie(t, visibility.Tie{User: 4, Other: int64(owner) + other}, true) // too many to cache
		}
		check := func(g *visibility.Guard) (reads int64) {
			before := f.reads.Load()
			for viewer, want := range map[likes.UserID][2]bool{1: {true, false}, 2: {}, 3: {false, true}, 4: {}} {
				preload := g.Begin(nil)
				blocks, follows := preload.LacksTies(viewer)
				require.False(t, blocks || follows || preload.LacksItem(openItem), "preloading would ask the database")
				require.Equal(t, want, sees(t, g, viewer), "viewer %d", viewer)
			}
			return f.reads.Load() - before
		}
		a, b, c := f.start(t), f.start(t), f.start(t)
		alone := check(a)
		require.Positive(t, alone)
		time.Sleep(time.Minute)
		require.Zero(t, check(b))
		f.down = likes.ErrUnavailable
		require.Equal(t, alone, check(c))
		for _, value := range f.entries.Range {
			require.NotContains(t, value, string(binary.LittleEndian.AppendUint64(nil, uint64(owner))))
		}
	})
}

func TestSharing_ABusyInstanceSendsFewStatements(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const viewers = 1000 // in one second
		f := newFleet(t)
		for viewer := likes.UserID(1002); viewer <= 1000+viewers; viewer += 2 {
			f.setTie(t, visibility.Tie{User: viewer, Other: int64(owner)}, true)
		}
		a, b := f.start(t), f.start(t)
		ask := func(g *visibility.Guard, first likes.UserID) (waited time.Duration) {
			var all sync.WaitGroup
			decisions, waits, errs := make([]visibility.Decision, viewers), make([]time.Duration, viewers), make([]error, viewers)
			for i := range viewers {
				all.Go(func() {
					began := time.Now()
					decisions[i], errs[i] = g.One(t.Context(), first+likes.UserID(i), openItem)
					waits[i] = time.Since(began)
				})
				time.Sleep(time.Millisecond)
			}
			all.Wait()
			for i, d := range decisions {
				require.NoError(t, errs[i])
				require.Equal(t, first > 1000+viewers || i%2 == 0, d.Visible, "viewer %d", i)
			}
			return slices.Max(waits)
		}
		before := f.reads.Load()
		require.LessOrEqual(t, ask(a, 1001), 2*5*time.Millisecond, "a denial waits for the blocks, and then for the follows")
		require.LessOrEqual(t, f.reads.Load()-before, int64(220))

		var newcomers sync.WaitGroup
		newcomers.Go(func() { ask(b, 5001) })
		require.Zero(t, ask(b, 1001), "viewers in the shared cache do not wait for the others")
		newcomers.Wait()
	})
}

func TestSharing_IgnoresOutdatedEntries(t *testing.T) {
	block := visibility.Tie{User: 1, Other: int64(owner)}
	unreported := func(f *fleet, restarts byte) {
		f.lock.Lock()
		defer f.lock.Unlock()
		f.ties[block], f.run = true, f.run+restarts
	}
	for name, change := range map[string]func(*testing.T, *fleet, *visibility.Guard){
		"own write":   func(t *testing.T, f *fleet, g *visibility.Guard) { f.setTie(t, block, true); g.ForgetUsers(1) },
		"other write": func(t *testing.T, f *fleet, _ *visibility.Guard) { f.setTie(t, block, true); time.Sleep(time.Second) },
		"no trigger":  func(_ *testing.T, f *fleet, _ *visibility.Guard) { unreported(f, 0); time.Sleep(journal.MaxAge) },
		"failover":    func(_ *testing.T, f *fleet, _ *visibility.Guard) { unreported(f, 255); time.Sleep(time.Second) },
		"no journal": func(t *testing.T, f *fleet, _ *visibility.Guard) {
			f.journalDown.Store(true)
			f.setTie(t, block, true)
			time.Sleep(time.Second)
		},
	} {
		bubbletest.Run(t, func(t *testing.T) {
			f := newFleet(t)
			a, b := f.start(t), f.start(t)
			require.True(t, visible(t, a, 1, openItem))
			change(t, f, b)
			require.False(t, visible(t, b, 1, openItem), name)
		})
	}
}

// An entry is written long after the block that it lacks. No guard may accept it, whenever that guard has started.
func TestSharing_IgnoresTheEntryOfASlowRead(t *testing.T) {
	for seed := range uint64(20) {
		bubbletest.Run(t, func(t *testing.T) {
			f, rng := newFleet(t), rand.New(rand.NewPCG(seed, 0))
			a, b := f.start(t), f.start(t)
			f.delay = func() time.Duration { return 2 * time.Second }
			var slow sync.WaitGroup
			slow.Go(func() { _, _ = a.One(t.Context(), 1, openItem) })
			time.Sleep(time.Duration(1+rng.IntN(900)) * time.Millisecond)
			f.setTie(t, visibility.Tie{User: 1, Other: int64(owner)}, true)
			if slow.Wait(); seed%2 == 0 {
				b = f.start(t)
			}
			require.False(t, visible(t, b, 1, openItem), "seed %d", seed)
		})
	}
}
