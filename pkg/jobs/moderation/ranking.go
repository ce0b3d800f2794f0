package moderation

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/access/visibility"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Ranked is an item with its number of likes.
type Ranked struct {
	ItemType string `json:"item_type"`
	ItemID   string `json:"item_id"`
	Count    int64  `json:"count"`
}

// candidates is how many items of each type's top list are considered. Some may have been deleted.
const candidates = 100

// Count returns a count as clients see it, with its starting total.
func (s Stores) Count(ctx context.Context, k store.Key) (int64, error) {
	count, err := s.count(ctx, k)
	return count.Count, err
}

// MostLiked returns up to n items of any type, most liked first. It returns nil without the top lists.
func (s Stores) MostLiked(ctx context.Context, n int) ([]Ranked, error) {
	if s.Top == nil {
		return nil, nil
	}

	all := []Ranked{}
	for _, name := range s.Types().Names() {
		best, err := s.mostLikedOf(ctx, name, n)
		if err != nil {
			return nil, err
		}
		all = append(all, best...)
	}
	slices.SortStableFunc(all, func(a, b Ranked) int { return cmp.Compare(b.Count, a.Count) })
	return all[:min(n, len(all))], nil
}

func (s Stores) mostLikedOf(ctx context.Context, typeName string, n int) ([]Ranked, error) {
	itemType, _ := s.Types().Type(typeName)
	list, err := s.Top(ctx, toplists.Query{Board: toplists.Board{Counter: likes.Likes, Type: itemType}, Window: toplists.AllTime})
	if err != nil || len(list.Items) == 0 {
		return nil, err
	}

	best := list.Items[:min(candidates, len(list.Items))]
	items := tables.Map(best, func(r toplists.Item) likes.Item { return likes.Item{Type: itemType, ID: r.ID} })
	facts := make([]visibility.Facts, len(items))
	if err := s.Catalog.Facts(ctx, visibility.Anonymous, items, facts); err != nil {
		return nil, err
	}
	names, err := s.names(ctx, ids.Items, tables.Map(items, func(item likes.Item) int64 { return int64(item.ID) })...)
	if err != nil {
		return nil, err
	}

	var ranked []Ranked
	for i, r := range best {
		name := names[int64(r.ID)]
		if name != "" && r.Count > 0 && facts[i].State != visibility.Deleted {
			ranked = append(ranked, Ranked{ItemType: typeName, ItemID: name, Count: r.Count})
		}
	}
	return ranked[:min(n, len(ranked))], nil
}
