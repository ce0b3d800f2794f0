package redis_test

import (
	"errors"
	"strings"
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

func TestSets_TakeNotes(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		s, ctx, users, errs := settled(t, config(addrs...)), t.Context(), []likes.UserID{1, 2, 3, 4}, make([]error, 4)
		got, large, lease := make([]store.CachedSet, 4), strings.Repeat("x", 2000), newMark()
		has := func(small, large string) {
			t.Helper()
			require.NoError(t, errors.Join(errs...))
			s.GetSets(ctx, users, got)
			require.Equal(t, []store.CachedSet{{Data: small}, {Data: large}, {}, {}}, got)
		}
		s.TakeSets(ctx, users[:3], lease, got[:3])
		s.PutSets(ctx, users[:2], lease, []string{"a", large}, errs[:2])
		has("a", large)
		has("a", large)
		s.NoteInSets(ctx, users, []string{"1", "2", "3", "4"}, errs)
		require.NoError(t, s.PutSet(ctx, 3, lease, "read before the note"))
		has("a1", large+"2")

		lease = newMark()
		s.TakeSets(ctx, users[:2], lease, got[:2])
		require.Equal(t, "a1", got[0].Data)
		s.PutSets(ctx, users[:2], lease, []string{"b", "y" + large}, errs[:2])
		has("b", "y"+large)
		s.DropSets(ctx, users, errs)
		has("", "")
	})
}
