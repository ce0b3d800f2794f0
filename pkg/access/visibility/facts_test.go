package visibility_test

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
)

// database is the reference model with rows and a journal, in virtual time.
type database struct {
	*source
	reads       atomic.Int64
	journalDown atomic.Bool
	// delay, unless it is nil, is the time from reading rows to returning them.
	delay func() time.Duration

	lock    sync.Mutex
	items   map[likes.Item]visibility.Item
	ties    map[visibility.Tie]bool
	changed []journal.Bucket
	lastAt  [2]time.Time // of the last two changes
}

func (d *database) record(b journal.Bucket) {
	d.changed, d.lastAt = append(d.changed, b), [2]time.Time{d.lastAt[1], time.Now()}
}

func (d *database) twoChangesSince(t time.Time) bool { return !d.lastAt[0].Before(t) }

func (d *database) CatalogRows(_ context.Context, q visibility.RowQuery) (items []visibility.Item, ties []visibility.Tie, err error) {
	d.reads.Add(1)
	if _, err := d.enter(new(int), nil); err != nil {
		return nil, nil, err
	}
	d.lock.Lock()
	for _, item := range q.Items {
		if row, ok := d.items[item]; ok {
			items = append(items, row)
		}
	}
	for t, on := range d.ties {
		if on && (t.Follow && slices.Contains(q.FollowsOf, t.User) || !t.Follow && slices.Contains(q.BlocksOf, t.User)) {
			ties = append(ties, t)
		}
	}
	var delay time.Duration
	if d.delay != nil {
		delay = d.delay()
	}
	d.lock.Unlock()
	time.Sleep(delay)
	return items, ties, nil
}

func (d *database) journal(context.Context) ([]journal.Bucket, error) {
	if d.journalDown.Load() {
		return nil, likes.ErrUnavailable
	}
	d.lock.Lock()
	defer d.lock.Unlock()
	defer func() { d.changed = nil }()
	return d.changed, nil
}

const owner likes.UserID = 7

func post(id int) likes.Item { return likes.Item{Type: 1, ID: likes.ItemID(id)} }

func (d *database) setLevel(t *testing.T, item likes.Item, level visibility.Level) {
	d.lock.Lock()
	defer d.lock.Unlock()
	row, _, err := d.PutItem(t.Context(), store.ItemChange{Item: item, Owner: new(owner), Level: level})
	require.NoError(t, err)
	d.items[item] = row
	d.record(journal.OfItem(item))
}

func (d *database) setTie(t *testing.T, tie visibility.Tie, on bool) {
	d.lock.Lock()
	defer d.lock.Unlock()
	var err error
	switch {
	case tie.Follow:
		_, err = d.PutFollow(t.Context(), store.Follow{Follower: tie.User, Followee: likes.UserID(tie.Other)}, on)
	case tie.Type == 0:
		_, err = d.PutBlock(t.Context(), store.Block{Blocker: likes.UserID(tie.Other), Blocked: tie.User}, on)
	default:
		_, err = d.PutBlock(t.Context(), store.Block{Item: post(int(tie.Other)), Blocked: tie.User}, on)
	}
	require.NoError(t, err)
	d.ties[tie] = on
	d.record(journal.OfUser(tie.User))
}

// followed returns a guard that follows a database with one private item.
func followed(t *testing.T, change ...func(*visibility.Config)) (*visibility.Guard, *database) {
	d, f := &database{items: map[likes.Item]visibility.Item{}, ties: map[visibility.Tie]bool{}}, journal.New()
	g, s := newGuard(t, append(change, func(c *visibility.Config) { c.Rows, c.Journal = d, f })...)
	d.source = s
	d.setLevel(t, secretItem, visibility.Private)
	f.PollAll(t.Context(), []journal.Reader{d.journal})
	go f.FollowAll(t.Context(), []journal.Reader{d.journal}, time.Second, slog.New(slog.DiscardHandler))
	return g, d
}

func TestFacts_StayUntilTheyChange(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g, d := followed(t)
		require.False(t, visible(t, g, 9, secretItem))
		require.True(t, visible(t, g, owner, noItem))
		before := d.reads.Load() + int64(d.times())
		time.Sleep(journal.MaxAge - time.Minute - time.Second)
		require.True(t, visible(t, g, owner, secretItem))
		require.True(t, visible(t, g, 9, noItem))
		require.Equal(t, before, d.reads.Load()+int64(d.times()))

		d.setLevel(t, noItem, visibility.Private)
		time.Sleep(time.Second)
		require.False(t, visible(t, g, 9, noItem))
	})
}

func TestFacts_ExpireIfTheirChangeIsNeverReported(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g, d := followed(t)
		require.True(t, visible(t, g, 9, noItem))
		d.setLevel(t, noItem, visibility.Private)
		_, err := d.journal(t.Context()) // takes the report away
		require.NoError(t, err)
		time.Sleep(journal.MaxAge)
		require.False(t, visible(t, g, 9, noItem))
	})
}

// Slow reads race changes, and the journal comes and goes. Every decision must have been right at
// some time since a second before its request.
func TestFacts_DecisionsAreNeverOlderThanTheCacheTime(t *testing.T) {
	for seed := range uint64(20) {
		bubbletest.Run(t, func(t *testing.T) {
			rng, delays := rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(seed, 1))
			g, d := followed(t)
			d.delay = func() time.Duration { return time.Duration(delays.IntN(900)) * time.Millisecond }
			type fact struct {
				viewer likes.UserID
				item   likes.Item
				seen   bool
			}
			var mu sync.Mutex
			until := map[fact]time.Time{} // when it was last true
			var wrong []fact
			var requests sync.WaitGroup
			for range 300 {
				viewer, item := likes.UserID(1+rng.IntN(2)), post(1+rng.IntN(2))
				pause := time.Duration(1+rng.IntN(400)) * time.Millisecond
				mu.Lock()
				switch n := rng.IntN(16); {
				case n < 3:
					d.setLevel(t, item, visibility.Level(1+n))
				case n < 5:
					d.setTie(t, visibility.Tie{User: viewer, Follow: n == 3, Other: int64(owner)}, rng.IntN(3) == 0)
				case n == 5:
					d.setTie(t, visibility.Tie{User: viewer, Type: 1, Other: int64(item.ID)}, rng.IntN(3) == 0)
				case n == 6:
					d.journalDown.Store(rng.IntN(3) == 0)
				}
				for i := range 4 {
					viewer, item, facts := likes.UserID(1+i/2), post(1+i%2), make([]visibility.Facts, 1)
					require.NoError(t, d.Service.Facts(t.Context(), viewer, []likes.Item{item}, facts))
					until[fact{viewer, item, visibility.Decide(facts[0], viewer, false).Visible}] = time.Now().Add(pause)
				}
				mu.Unlock()
				requests.Go(func() {
					began := time.Now()
					got, err := g.One(t.Context(), viewer, item)
					mu.Lock()
					defer mu.Unlock()
					// An item and a viewer's ties may be of different instants, so two changes may mix.
					if f := (fact{viewer, item, got.Visible}); err != nil || until[f].Before(began.Add(-time.Second)) && !d.twoChangesSince(began.Add(-time.Second)) {
						wrong = append(wrong, f)
					}
				})
				time.Sleep(pause)
			}
			requests.Wait()
			require.Empty(t, wrong, "seed %d", seed)
		})
	}
}

func TestFacts_AnOutageOpensNoRestrictedItem(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g, d := followed(t, staleFor5m)
		require.False(t, visible(t, g, 9, secretItem))
		require.True(t, visible(t, g, owner, openItem))
		d.fail(likes.ErrUnavailable)
		d.journalDown.Store(true)
		time.Sleep(time.Minute)
		got, err := g.Look(t.Context(), 9, []likes.Item{secretItem, openItem})
		require.NoError(t, err)
		require.Equal(t, visibility.Decisions{{Stale: true}, {Visible: true, CountsShown: true, Stale: true}}, got)
		unknown(t, g, owner, secretItem)
		unknown(t, g, 10, openItem)
		time.Sleep(stale)
		unknown(t, g, 9, openItem)
	})
}

func TestFacts_OfAStandbyExpire(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		_, behind := followed(t)
		behind.setLevel(t, secretItem, visibility.Public)
		g, d := followed(t, func(c *visibility.Config) { c.Standby = behind })
		d.fail(likes.ErrUnavailable)
		require.True(t, visible(t, g, 9, secretItem))
		d.fail(nil)
		time.Sleep(time.Second)
		require.False(t, visible(t, g, 9, secretItem))
	})
}

func TestFacts_ABatchOfUsersSharesItsReads(t *testing.T) {
	g, d := followed(t, func(c *visibility.Config) { c.MaxEntries = 1 })
	viewers := make([]likes.UserID, 900)
	for i := range viewers {
		viewers[i] = likes.UserID(i + 1)
	}
	got, err := g.LookEach(t.Context(), viewers, slices.Repeat([]likes.Item{secretItem}, len(viewers)))
	require.NoError(t, err)
	for i, viewer := range viewers {
		require.Equal(t, viewer == owner, got[i].Visible)
	}
	require.EqualValues(t, 2, d.reads.Load(), "blocks, then follows")
}

func TestFacts_AViewerWithTooManyTiesIsLookedUp(t *testing.T) {
	for _, follow := range []bool{false, true} {
		g, d := followed(t)
		d.setLevel(t, openItem, map[bool]visibility.Level{false: visibility.Public, true: visibility.Followers}[follow])
		for other := range int64(2500) {
			d.setTie(t, visibility.Tie{User: 1, Follow: follow, Other: 2 + other}, true)
		}
		require.Equal(t, follow, visible(t, g, 1, openItem))
		require.Equal(t, 1, d.facts)
	}
}

func TestFacts_MemoryIsBounded(t *testing.T) {
	const entries = 8000
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	g, _ := followed(t, registered, func(c *visibility.Config) { c.MaxEntries = entries })
	before := heap()
	for n := range 10 * entries {
		require.False(t, visible(t, g, likes.UserID(10+n), post(10+n)))
	}
	require.Less(t, heap()-before, 2*250*entries, "maps grow by doubling")
	runtime.KeepAlive(g)
}

func TestFacts_AStandbyLiftsNoKnownRestriction(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		_, behind := followed(t)
		behind.setLevel(t, openItem, visibility.Public)
		complete := time.Now().Add(time.Second)
		g, d := followed(t, func(c *visibility.Config) {
			c.Standby, c.StandbyComplete = behind, func() time.Time { return complete }
		})
		time.Sleep(2 * time.Second)
		g.ForgetRestricted(openItem)
		g.ForgetUsers(8)
		d.fail(likes.ErrUnavailable)
		require.True(t, visible(t, g, 9, noItem))
		unknown(t, g, 9, openItem)
		unknown(t, g, 8, noItem)
	})
}
