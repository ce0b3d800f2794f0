package visibility

import (
	"context"

	"likectl/pkg/internal/records"
	"likectl/pkg/likes"
)

// ColdIn returns the rows that are not cached, of those that the viewer's decisions about the items may need. It uses
// the records that the request has already looked up.
func (g *Guard) ColdIn(ctx context.Context, viewer likes.UserID, items []likes.Item) (q RowQuery) {
	if g == nil || g.facts == nil || g.until.Load() > 0 {
		return q
	}
	l := lookup{factCache: g.facts, page: records.In(ctx), view: g.journal.View(), maxAge: g.keep}
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, item := range items {
		if _, ok := l.cachedItem(item); !ok {
			q.Items = append(q.Items, item)
		}
	}
	if viewer > 0 && !l.cfg.Sharing.on() { // another instance may have read them
		if _, ok := l.cachedTies(subject{user: viewer}); !ok {
			q.BlocksOf = []likes.UserID{viewer}
		}
		if _, ok := l.cachedTies(subject{user: viewer, follows: true}); !ok {
			q.FollowsOf = []likes.UserID{viewer}
		}
	}
	return q
}

// Expect completes a query made of results of [Guard.ColdIn]. The caller then runs it on Config.Rows, and passes the rows
// to keep.
func (g *Guard) Expect(q *RowQuery) (keep func([]Item, []Tie)) {
	if g == nil || g.facts == nil {
		return func([]Item, []Tie) {}
	}
	q.Limit = maxTies
	from := origin{Stamp: g.journal.View().Stamp}
	subjects := make([]subject, 0, len(q.Items)+len(q.BlocksOf)+len(q.FollowsOf))
	for _, item := range q.Items {
		subjects = append(subjects, subject{item: item})
	}
	for _, user := range q.BlocksOf {
		subjects = append(subjects, subject{user: user})
	}
	for _, user := range q.FollowsOf {
		subjects = append(subjects, subject{user: user, follows: true})
	}
	return func(items []Item, found []Tie) {
		g.facts.keep(from, subjects, items, found, make([]fact, len(subjects)))
	}
}
