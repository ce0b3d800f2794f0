package derived

import (
	"context"

	"likectl/pkg/changes"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

func (r *Region) eraseInFeed(ctx context.Context, user likes.UserID) error {
	return changes.Eraser{Feed: r.Feed, Runs: r.FeedRuns}.Erase(ctx, user)
}

func (r *Region) searchFeed(ctx context.Context, user likes.UserID) error {
	return changes.Eraser{Feed: r.Feed}.Search(ctx, user)
}

func (r *Region) removeFeed(ctx context.Context) error { return r.Feed.Remove(ctx) }

func (r *Region) itemsInFeed(ctx context.Context, visit func(likes.ItemID)) error {
	return r.Feed.WalkItems(ctx, visit)
}

func (r *Region) voidEvents(ctx context.Context, counts []store.Key) error {
	return r.Feed.VoidEvents(ctx, among(counts))
}

func (r *Region) unrank(ctx context.Context, counts []store.Key) error {
	return toplists.Forget(ctx, r.Databases[0], among(counts))
}

func among(counts []store.Key) func(likes.ItemID) bool {
	items := make(map[likes.ItemID]bool, len(counts))
	for _, k := range counts {
		items[k.Item.ID] = true
	}
	return func(id likes.ItemID) bool { return items[id] }
}
