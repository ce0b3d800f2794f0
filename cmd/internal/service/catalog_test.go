package service_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/tiers"
)

// emptyReplica knows no item and no block.
type emptyReplica struct{ tiers.Visibility }

func (emptyReplica) Facts(context.Context, likes.UserID, []likes.Item, []visibility.Facts) error {
	return nil
}

func (emptyReplica) Blocked(context.Context, likes.UserID, []likes.UserID, []bool) error { return nil }

func TestListsDistrustAReplicaThatMayLackAChange(t *testing.T) {
	complete := time.Now()
	tier := service.Assembly{Journal: journal.New(), Tier: &tiers.Tier{
		Guarded:         func(context.Context, func(context.Context) error) error { return likes.ErrUnavailable },
		Standby:         emptyReplica{},
		StandbyGuarded:  func(ctx context.Context, read func(context.Context) error) error { return read(ctx) },
		StandbyComplete: func() time.Time { return complete },
	}}
	item := likes.Item{Type: 1, ID: 5}
	tier.Journal.Touch(journal.OfUser(7), journal.OfItem(item))

	catalog := tier.GuardedCatalog()
	likers := []likes.UserID{9}
	require.NoError(t, catalog.Blocked(t.Context(), 8, likers, make([]bool, 1)))
	require.ErrorIs(t, catalog.Blocked(t.Context(), 7, likers, make([]bool, 1)), likes.ErrUnavailable)
	require.ErrorIs(t, catalog.Facts(t.Context(), 8, []likes.Item{item}, make([]visibility.Facts, 1)), likes.ErrUnavailable)
}
