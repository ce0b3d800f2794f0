package visibility_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/bubbletest"
	"likectl/pkg/likes"
	"likectl/pkg/memory"
	"likectl/pkg/visibility"
)

func (s *source) FactsEach(ctx context.Context, viewers []likes.UserID, items []likes.Item, out []visibility.Facts) error {
	_, err := s.enter(&s.facts, items)
	for i := 0; i < len(items) && err == nil; i++ {
		err = s.Service.Facts(ctx, viewers[i], items[i:i+1], out[i:])
	}
	return err
}

func withPairs(c *visibility.Config) { c.Pairs, _ = c.Source.(visibility.Pairs) }

// onlyOwnerSees asks about secretItem for users 1 to n.
func onlyOwnerSees(t *testing.T, g *visibility.Guard, n int, stale bool) {
	t.Helper()
	viewers := make([]likes.UserID, n)
	for i := range viewers {
		viewers[i] = likes.UserID(i + 1)
	}
	got, err := g.LookEach(t.Context(), viewers, slices.Repeat([]likes.Item{secretItem}, n))
	require.NoError(t, err)
	for i, viewer := range viewers {
		require.Equal(t, visibility.Decision{Visible: viewer == 7, CountsShown: viewer == 7, Stale: stale}, got.At(i), "user %d", viewer)
	}
}

func TestPairs_ViewersShareReadsButNoDecisions(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g, s := newGuard(t, withPairs)
		makePrivate(t, s, secretItem)
		for range 2 {
			onlyOwnerSees(t, g, 2*likes.MaxRead, false)
			require.Equal(t, 2, s.facts)
		}
		g.ForgetUsers(7)
		for range 2 {
			onlyOwnerSees(t, g, 2*likes.MaxRead, false)
			require.Equal(t, 3, s.facts)
		}
	})
}

func TestPairs_AnOutageLeavesOnlyCachedDecisions(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g, s := newGuard(t, withPairs, registered, staleFor5m)
		makePrivate(t, s, secretItem)
		onlyOwnerSees(t, g, 10, false)
		s.fail(likes.ErrUnavailable)
		time.Sleep(time.Minute)
		onlyOwnerSees(t, g, 10, true)
		unknown(t, g, 11, secretItem)
	})
}

func TestPairs_TheStandbyAnswersInAnOutage(t *testing.T) {
	standby := &source{Service: memory.New()}
	makePrivate(t, standby, secretItem)
	for reads, from := range map[int]visibility.Source{1: standby, 10: struct{ visibility.Source }{standby}} {
		g, s := newGuard(t, withPairs, func(c *visibility.Config) { c.Standby = from })
		s.fail(likes.ErrUnavailable)
		standby.facts = 0
		onlyOwnerSees(t, g, 10, false)
		require.Equal(t, reads, standby.facts)
	}
}
