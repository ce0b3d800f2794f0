package visibility_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/logtest"
)

// lister is a source that says what is restricted.
type lister struct {
	*source
	list visibility.Restricted
}

func (l lister) Restricted(ctx context.Context, _ int) (*visibility.Restricted, error) {
	_, err := l.Restricts(ctx)
	return &l.list, err
}

func TestStale_ItemsThatWereNeverRestrictedGoOn(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		post := func(id likes.ItemID) likes.Item { return likes.Item{Type: 1, ID: id} }
		free, private, owned, changed := post(101), post(102), post(103), post(104)
		const stranger, blocked, blocking = 7, 8, 9
		_, s := newGuard(t)
		makePrivate(t, s, private)
		g, _ := newGuard(t, staleFor5m, func(c *visibility.Config) {
			c.Source = lister{s, visibility.Restricted{Items: []likes.Item{private}, Owned: []likes.Item{owned}, Users: []likes.UserID{blocked}}}
		})
		ctx, stop := context.WithCancel(t.Context())
		var watching sync.WaitGroup
		watching.Go(func() { g.Watch(ctx) })
		defer watching.Wait()
		defer stop()
		time.Sleep(time.Minute + time.Millisecond)

		s.fail(errors.New("down"))
		g.ForgetItem(changed)
		g.ForgetUsers(blocking)
		time.Sleep(time.Minute)
		require.True(t, g.Listed())
		for viewer, item := range map[likes.UserID]likes.Item{stranger: owned, blocked: free, visibility.Anonymous: free} {
			d, err := g.One(t.Context(), viewer, item)
			require.NoError(t, err)
			require.Equal(t, visibility.Decision{Visible: true, CountsShown: true, Stale: true}, d)
		}
		unknown(t, g, stranger, private)
		unknown(t, g, stranger, changed)
		unknown(t, g, blocked, owned)
		unknown(t, g, blocking, free)
		known, missing := g.LastKnown(stranger, []likes.Item{free, private})
		require.Equal(t, []bool{true, false}, []bool{known[0].Visible, known[1].Visible})
		require.Equal(t, []int{1}, missing)

		time.Sleep(stale)
		require.False(t, g.Listed())
		unknown(t, g, stranger, free)
	})
}

type slowLister struct{ lister }

func (l slowLister) Restricted(ctx context.Context, limit int) (*visibility.Restricted, error) {
	time.Sleep(time.Second)
	return l.lister.Restricted(ctx, limit)
}

func TestStale_TheListIsReloadedSoonAfterItemsHaveMoved(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		_, s := newGuard(t)
		makePrivate(t, s, likes.Item{Type: 1, ID: 102})
		changes := journal.New()
		g, _ := newGuard(t, staleFor5m, func(c *visibility.Config) { c.Source, c.Journal = slowLister{lister{source: s}}, changes })
		ctx, stop := context.WithCancel(t.Context())
		var watching sync.WaitGroup
		watching.Go(func() { g.Watch(ctx) })
		defer watching.Wait()
		defer stop()
		time.Sleep(10 * time.Second)
		changes.Touch(journal.All)
		require.False(t, g.Listed())
		time.Sleep(15 * time.Second)
		require.True(t, g.Listed())
	})
}

func TestStale_ALockDoesNotHideAnUncachedItem(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const stranger, barred = 7, 8
		_, s := newGuard(t)
		makePrivate(t, s, secretItem)
		list := visibility.Restricted{Items: []likes.Item{secretItem, openItem}, Locked: []likes.Item{openItem}, Barred: []likes.UserID{barred}}
		g, _ := newGuard(t, staleFor5m, func(c *visibility.Config) { c.Source = lister{s, list} })
		go g.Watch(t.Context())
		time.Sleep(time.Minute + time.Millisecond)
		s.fail(errors.New("down"))
		d, err := g.One(t.Context(), stranger, openItem)
		require.NoError(t, err)
		require.Equal(t, visibility.Decision{Visible: true, CountsShown: true, Locked: true, Stale: true}, d)
		unknown(t, g, stranger, secretItem)
		unknown(t, g, barred, openItem)
	})
}

func TestStale_AFailedListIsSoonTriedAgain(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		_, s := newGuard(t)
		s.fail(errors.New("down"))
		g, _ := newGuard(t, staleFor5m, registered, func(c *visibility.Config) { c.Source = slowLister{lister{source: s}} })
		go g.Watch(t.Context())
		time.Sleep(2 * time.Second)
		s.fail(nil)
		time.Sleep(10 * time.Second)
		require.True(t, g.Listed())
	})
}

func TestStale_ATinyCacheTimeMakesNoBusyLoop(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		_, s := newGuard(t)
		g, _ := newGuard(t, staleFor5m, registered, func(c *visibility.Config) {
			c.Source = lister{source: s}
			c.Cache = time.Millisecond
		})
		go g.Watch(t.Context())
		time.Sleep(time.Second)
		require.LessOrEqual(t, s.times(), 5)
	})
}

type overflowingLister struct{ lister }

func (l overflowingLister) Restricted(ctx context.Context, _ int) (*visibility.Restricted, error) {
	_, err := l.Restricts(ctx)
	return nil, err
}

func TestStale_AListThatIsTooLongIsReportedAndRarelyRead(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		_, s := newGuard(t)
		var log logtest.Buffer
		g, _ := newGuard(t, staleFor5m, registered, func(c *visibility.Config) {
			c.Source = overflowingLister{lister{source: s}}
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
		})
		go g.Watch(t.Context())
		time.Sleep(20 * time.Minute)
		require.Equal(t, 2, s.times())
		require.Equal(t, 1, strings.Count(log.String(), "more than a million"))
	})
}
