package service

import (
	"cmp"
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
)

// inspector is a [store.Inspector]. The tier itself reads the stored edges.
type inspector struct {
	*tiers.Tier
	assembly *Assembly
}

// Inspector returns what an import compares its rows with.
func (a *Assembly) Inspector() store.Inspector { return inspector{a.Tier, a} }

// FollowMerges implements [store.Inspector].
func (i inspector) FollowMerges(ctx context.Context, edges []likes.Edge) ([]likes.Edge, error) {
	for {
		// Unfinished merges of users are read first, because they may finish at any moment.
		users := tables.Map(edges, func(e likes.Edge) likes.UserID { return e.User })
		merging, err := i.assembly.ItemMerges().MergingUsers(ctx, users)
		if err != nil {
			return nil, err
		}
		followed, err := i.assembly.Writer().FollowMerges(ctx, edges)
		if err != nil {
			return nil, err
		}
		for n, user := range users {
			followed[n].User = cmp.Or(merging[user], followed[n].User)
		}

		// The user who takes the likes may be merging too.
		if slices.EqualFunc(followed, users, func(e likes.Edge, user likes.UserID) bool { return e.User == user }) {
			return followed, nil
		}
		edges = followed
	}
}

// Deletions implements [store.DeletionReader].
func (i inspector) Deletions(ctx context.Context, items []likes.Item) ([]store.Deletion, error) {
	return i.assembly.ItemMerges().Deletions(ctx, items)
}

// Now implements [store.Inspector].
func (i inspector) Now(ctx context.Context) (time.Time, error) { return i.Store.Now(ctx) }
