package redis_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

func TestSets_AreStoredOnlyUnderTheirLease(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		s, ctx, users := settled(t, config(addrs...)), t.Context(), []likes.UserID{1, 2, 3, 4, 5}
		lease := newMark()
		for _, user := range users[:4] {
			require.NoError(t, s.LeaseSet(ctx, user, lease))
		}
		errs := make([]error, 1)
		s.DropSets(ctx, users[1:2], errs)
		require.NoError(t, errs[0])
		require.NoError(t, s.LeaseSet(ctx, 3, newMark()))
		for _, user := range users[:3] {
			require.NoError(t, s.PutSet(ctx, user, lease, "\x00\xff"))
		}
		s.Mislabel("0123456789ab")
		require.NoError(t, s.LeaseSet(ctx, 5, lease))
		require.NoError(t, s.PutSet(ctx, 5, lease, "of another history"))
		got := make([]store.CachedSet, len(users))
		s.GetSets(ctx, users, got)
		require.Equal(t, []store.CachedSet{{Data: "\x00\xff"}, {}, {}, {}, {}}, got)
	})
}
