package visibility

import (
	"context"

	"likectl/pkg/likes"
)

// Owner returns the owner of an item, or 0. It needs Config.Rows. Call it after a decision about the item, which has
// refreshed the cached row. If that decision was stale, Owner does not query the database, and returns 0 for an item
// that is not cached.
func (g *Guard) Owner(ctx context.Context, item likes.Item, stale bool) (likes.UserID, error) {
	if g.Open() || g.facts == nil {
		return 0, nil
	}
	l := lookup{factCache: g.facts, view: g.journal.View(), maxAge: g.keep}
	if stale {
		l.maxAge, l.outage = g.keep+g.stale, true
	}
	g.facts.mu.RLock()
	f, cached := l.item(item)
	g.facts.mu.RUnlock()
	if cached || stale {
		return f.Owner, nil
	}
	if err := l.fetch(ctx); err != nil {
		return 0, unavailable(err)
	}
	return l.fetched[subject{item: item}].item.Owner, nil
}
