package storetest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Journaled is a store whose catalog can be cached.
type Journaled interface {
	store.Catalog
	ids.Store
	journal.Store
	visibility.RowSource
}

// RunJournal checks that an empty store journals each change under the buckets that caches check,
// and reports everything as changed after tooMany changes.
func RunJournal(t *testing.T, s Journaled, tooMany int) {
	t.Helper()
	const ann, bob, key = 1<<60 + 1, 1<<60 + 2, 1<<61 + 3
	ctx, item, read := t.Context(), likes.Item{Type: 2, ID: key}, s.FollowJournal()
	_, err := read(ctx)
	require.NoError(t, err)
	stored := false
	journaled := func(err error, want ...journal.Bucket) {
		t.Helper()
		require.NoError(t, err)
		got, err := read(ctx)
		require.NoError(t, err)
		if i := slices.Index(got, journal.Inserted(journal.OfItem(item))); i >= 0 && !stored { // a store may say that the row is new
			got[i] = journal.OfItem(item)
		}
		stored = true
		require.Subset(t, got, want)
		require.Subset(t, want, got)
	}
	var row visibility.Item
	for _, level := range []visibility.Level{visibility.Private, visibility.Followers} {
		row, _, err = s.PutItem(ctx, store.ItemChange{Item: item, Owner: new(likes.UserID(ann)), Level: level, HideCounts: new(true), Locked: new(true)})
		journaled(err, journal.OfItem(item))
	}
	_, err = s.AddNames(ctx, []ids.Entry{{Key: key, Digest: 1, Text: "a"}})
	journaled(err, journal.OfName(key))
	for _, on := range []bool{true, false, true} {
		_, err = s.PutBlock(ctx, store.Block{Blocker: ann, Blocked: bob}, on)
		journaled(err, journal.OfUser(ann), journal.OfUser(bob))
		_, err = s.PutBlock(ctx, store.Block{Item: item, Blocked: bob}, on)
		journaled(err, journal.OfUser(bob))
		_, err = s.PutFollow(ctx, store.Follow{Follower: ann, Followee: bob}, on)
		journaled(err, journal.OfUser(ann))
	}
	both := []likes.UserID{ann, bob}
	items, ties, err := s.CatalogRows(ctx, visibility.RowQuery{Items: []likes.Item{{Type: 1, ID: key}, item}, BlocksOf: both, FollowsOf: both, Limit: 2})
	require.NoError(t, err)
	require.Equal(t, []visibility.Item{row}, items)
	require.ElementsMatch(t, []visibility.Tie{
		{User: ann, Other: bob}, {User: bob, Other: ann}, {User: bob, Type: 2, Other: key}, {User: ann, Follow: true, Other: bob},
	}, ties)

	names := make([]ids.Entry, tooMany)
	for i := range names {
		names[i] = ids.Entry{Key: int64(i + 1), Text: "b"}
	}
	_, err = s.AddNames(ctx, names)
	journaled(err, journal.All)
}
