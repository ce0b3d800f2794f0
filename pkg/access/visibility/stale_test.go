package visibility_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
)

const stale = 5 * time.Minute

func staleFor5m(c *visibility.Config) { c.Stale = stale }

// fail makes the source fail, or answer again with nil.
func (s *source) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = err
}

func (s *source) times() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.facts + s.restricts
}

// unknown wants a 503 of the guard, and no decision.
func unknown(t *testing.T, g *visibility.Guard, viewer likes.UserID, items ...likes.Item) {
	t.Helper()
	ds, err := g.Look(t.Context(), viewer, items)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.NotErrorIs(t, err, likes.ErrNotFound)
	require.Nil(t, ds)
	ds, err = g.LookEach(t.Context(), []likes.UserID{viewer}, items[:1])
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.Nil(t, ds)
}

func TestStale_WhereNothingWasRestrictedAllGoesOnForAWhile(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g, s := newGuard(t, staleFor5m)
		unlooked, fresh := newGuard(t, staleFor5m)
		fresh.fail(errors.New("away"))
		unknown(t, unlooked, 9, openItem) // it never knew anything

		require.True(t, visible(t, g, 9, openItem))
		began := time.Now()
		s.fail(errors.New("away"))
		want := visibility.Decision{Visible: true, CountsShown: true, Stale: true}
		for time.Since(began) < stale-10*time.Second {
			time.Sleep(10 * time.Second)
			d, err := g.One(t.Context(), 10, noItem)
			require.NoError(t, err)
			require.Equal(t, want, d)
			ds, err := g.LookEach(t.Context(), []likes.UserID{1, 2}, []likes.Item{openItem, noItem})
			require.NoError(t, err)
			require.Equal(t, visibility.Decisions{want, want}, ds)
			require.False(t, g.Open())
		}
		time.Sleep(10 * time.Second)
		unknown(t, g, 9, openItem)

		s.fail(nil)
		time.Sleep(time.Second)
		d, err := g.One(t.Context(), 9, openItem)
		require.NoError(t, err)
		require.Equal(t, visibility.Decision{Visible: true, CountsShown: true}, d)
	})
}

func TestStale_AGuardThatNobodyHasAskedGoesOnToo(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g, s := newGuard(t, staleFor5m)
		require.False(t, g.Unrestricted())
		go g.Watch(t.Context())
		time.Sleep(time.Hour)
		require.Less(t, s.times(), 400, "once in 10 s")
		s.fail(errors.New("away"))
		time.Sleep(stale - 11*time.Second)
		require.True(t, g.Unrestricted())
		require.True(t, visible(t, g, 9, openItem))
		time.Sleep(11 * time.Second)
		require.False(t, g.Unrestricted())
		unknown(t, g, 9, openItem)
	})
}

func TestStale_ALockedItemStaysVisibleAndLocked(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g, s := newGuard(t, staleFor5m, func(c *visibility.Config) { c.Rows = lockedRows{c.Source} })
		makePrivate(t, s, secretItem)
		want := visibility.Decision{Visible: true, CountsShown: true, Locked: true}
		d, err := g.One(t.Context(), 9, openItem)
		require.NoError(t, err)
		require.Equal(t, want, d)

		s.fail(errors.New("away"))
		time.Sleep(time.Minute)
		want.Stale = true
		d, err = g.One(t.Context(), visibility.Anonymous, openItem)
		require.NoError(t, err)
		require.Equal(t, want, d)
	})
}

// lockedRows has only public, locked items. It fails when its source does.
type lockedRows struct{ visibility.Source }

func (r lockedRows) CatalogRows(ctx context.Context, q visibility.RowQuery) (items []visibility.Item, _ []visibility.Tie, err error) {
	for _, item := range q.Items {
		items = append(items, visibility.Item{Item: item, Level: visibility.Public, State: visibility.Live, Locked: true})
	}
	_, err = r.Restricts(ctx)
	return items, nil, err
}

// An outage never opens an item that may be restricted. Earlier decisions for the same viewer and item still apply.
func TestStale_WhereSomethingIsRestrictedOnlyKnownDecisionsGoOn(t *testing.T) {
	for name, change := range map[string]func(*visibility.Config){"rows": func(*visibility.Config) {}, "registered": registered} {
		bubbletest.Run(t, func(t *testing.T) {
			g, s := newGuard(t, staleFor5m, change)
			makePrivate(t, s, secretItem)
			_, _, err := s.PutItem(t.Context(), store.ItemChange{Item: openItem, Level: visibility.Public})
			require.NoError(t, err)
			began := time.Now()
			require.False(t, visible(t, g, 9, secretItem))
			require.True(t, visible(t, g, 7, secretItem))
			require.True(t, visible(t, g, 9, openItem))
			s.fail(errors.New("away"))
			for time.Since(began) < stale-10*time.Second {
				time.Sleep(10 * time.Second)
				for _, c := range []struct {
					viewer likes.UserID
					item   likes.Item
					want   visibility.Decision
				}{
					{9, secretItem, visibility.Decision{Stale: true}},
					{7, secretItem, visibility.Decision{Visible: true, CountsShown: true, Stale: true}},
					{9, openItem, visibility.Decision{Visible: true, CountsShown: true, Stale: true}},
				} {
					d, err := g.One(t.Context(), c.viewer, c.item)
					require.NoError(t, err, name)
					require.Equal(t, c.want, d, name)
				}
				unknown(t, g, 10, openItem)        // never asked for this viewer
				unknown(t, g, 10, secretItem)      //
				unknown(t, g, 9, noItem)           // nor for this item
				unknown(t, g, 9, noItem, openItem) // nor for all of these
				unknown(t, g, visibility.Backend, openItem)
				known, missing := g.LastKnown(9, []likes.Item{openItem, secretItem, noItem})
				require.Equal(t, visibility.Decisions{{Visible: true, CountsShown: true, Stale: true}, {Stale: true}, {}}, known, name)
				require.Equal(t, []int{2}, missing, name)
			}
			time.Sleep(10 * time.Second)
			unknown(t, g, 9, openItem)
			unknown(t, g, 9, secretItem)
			s.fail(nil)
			time.Sleep(time.Second)
			require.False(t, visible(t, g, 9, secretItem), name)
		})
	}
}

func TestStale_WhatThisProcessHasChangedIsNotKnown(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g, s := newGuard(t, staleFor5m)
		require.True(t, visible(t, g, 9, openItem))
		s.fail(errors.New("away"))
		time.Sleep(2 * time.Second)
		require.True(t, visible(t, g, 9, openItem))
		g.ForgetItem(secretItem) // a change whose outcome may be uncertain
		unknown(t, g, 9, openItem)

		s.fail(nil)
		time.Sleep(time.Second)
		makePrivate(t, s, secretItem)
		g.ForgetItem(secretItem)
		require.True(t, visible(t, g, 9, openItem))
		require.True(t, visible(t, g, 8, openItem))
		s.fail(errors.New("away"))
		time.Sleep(2 * time.Second)
		g.ForgetUsers(9)
		unknown(t, g, 9, openItem)
		require.True(t, visible(t, g, 8, openItem))
	})
}

// During an outage, requests with a cached decision query the source only occasionally.
func TestStale_TheSourceIsNotAskedByEverybody(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		for _, restrict := range []bool{false, true} {
			g, s := newGuard(t, staleFor5m)
			if restrict {
				makePrivate(t, s, secretItem)
			}
			require.True(t, visible(t, g, 9, openItem))
			s.fail(errors.New("away"))
			time.Sleep(2 * time.Second)
			before := s.times()
			for range 1000 {
				require.True(t, visible(t, g, 9, openItem))
				time.Sleep(10 * time.Millisecond)
			}
			require.LessOrEqual(t, s.times()-before, 11)
			s.fail(nil)
			time.Sleep(time.Second)
			d, err := g.One(t.Context(), 9, openItem)
			require.NoError(t, err)
			require.False(t, d.Stale)
		}
	})
}

func TestStale_QuestionsGoThroughDo(t *testing.T) {
	var shut bool
	asked := 0
	g, s := newGuard(t, staleFor5m, func(c *visibility.Config) {
		c.Do = func(ctx context.Context, ask func(context.Context) error) error {
			if shut {
				return likes.ErrUnavailable
			}
			asked++
			return ask(ctx)
		}
	})
	makePrivate(t, s, secretItem)
	require.False(t, visible(t, g, 9, secretItem))
	require.Equal(t, 2, asked)
	shut = true
	before := s.times()
	g.ForgetItem(secretItem)
	unknown(t, g, 9, secretItem)
	require.Equal(t, before, s.times())
}

// TestStale_AStandbyAnswersWhileTheSourceIsAway: no cached decision is needed, and restricted items stay restricted.
func TestStale_AStandbyAnswersWhileTheSourceIsAway(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		_, standby := newGuard(t)
		makePrivate(t, standby, secretItem)
		g, s := newGuard(t, staleFor5m, func(c *visibility.Config) { c.Standby = standby })
		makePrivate(t, s, secretItem)
		require.True(t, visible(t, g, 7, secretItem))
		require.Zero(t, standby.times(), "nobody asks it while the source is there")
		s.fail(likes.Errorf(likes.ErrUnavailable, "away"))
		require.False(t, visible(t, g, 9, secretItem))
		require.True(t, visible(t, g, 9, openItem))
		standby.fail(likes.Errorf(likes.ErrUnavailable, "away too"))
		unknown(t, g, 11, openItem)
	})
}
