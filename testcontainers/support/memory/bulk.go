package memory

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// WriteCatalog implements [store.CatalogWriter].
func (s *Service) WriteCatalog(_ context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	rows, err := b.Fold()
	if err != nil {
		return store.CatalogResult{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	erased := slices.DeleteFunc(b.Users(), func(u likes.UserID) bool { return s.anyErased([]likes.UserID{u}) == nil })
	result := b.Result(0, erased)
	for _, r := range rows {
		if b.Table == store.ItemsTable && r.Stores(erased) && s.erased[r.User].Merged {
			r.User = 0
		}
		r, narrowed := b.Narrow(r, s.catalog.items[r.Item])
		if narrowed {
			result.NotWidened++
		}
		if s.catalog.write(b.Table, r, r.Stores(erased)) {
			result.Changed++
		}
	}
	return result, nil
}

func (c *catalog) write(table store.CatalogTable, r store.CatalogRow, erased bool) (changed bool) {
	switch table {
	case store.BlocksTable:
		return !erased && put(c.blocks, r.Block(), !r.Remove)
	case store.FollowsTable:
		return !erased && put(c.follows, r.Follow(), !r.Remove)
	case store.Topics:
		if changed = r.Topic != nil && *r.Topic != c.topics[r.Item]; changed {
			c.topics[r.Item] = *r.Topic
		}
		return changed
	default:
		was := c.items[r.Item]
		now := r.ItemChange().Over(was)
		if erased {
			now.Owner = 0
		}
		c.items[r.Item] = now
		return c.write(store.Topics, r, erased) || now != was
	}
}
