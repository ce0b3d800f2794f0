package tier4

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// unlikesFirst has an endless list of edges, of which the first are unliked. Edge n has user n and item n.
type unlikesFirst struct {
	store.Registers
	unliked, statements, rows int
}

func (r *unlikesFirst) page(after, limit int) []store.SlotEdge {
	r.statements++
	r.rows += limit
	page := make([]store.SlotEdge, limit)
	for i := range page {
		n := after + 1 + i
		page[i].Edge = likes.Edge{Item: likes.Item{ID: likes.ItemID(n)}, User: likes.UserID(n)}
		page[i].Liked = n > r.unliked
	}
	return page
}

func (r *unlikesFirst) ByItem(_ context.Context, _ store.Key, after likes.UserID, limit int) ([]store.SlotEdge, bool, error) {
	return r.page(int(after), limit), true, nil
}

func (r *unlikesFirst) ByUser(_ context.Context, _ likes.Counter, _ likes.UserID, after likes.Item, limit int) ([]store.SlotEdge, error) {
	return r.page(int(after.ID), limit), nil
}

func TestListsSkipUnlikesInFewStatements(t *testing.T) {
	for name, list := range map[string]func(*Ledger) ([]likes.Member, error){
		"likers": func(l *Ledger) ([]likes.Member, error) {
			return l.Likers(t.Context(), likes.Likes, likes.Item{}, 0, 20)
		},
		"liked by": func(l *Ledger) ([]likes.Member, error) {
			return l.LikedBy(t.Context(), likes.Likes, 1, likes.Item{}, 20)
		},
	} {
		for unliked, statements := range map[int]int{0: 1, 1: 2, 100_000: 30} {
			r := &unlikesFirst{unliked: unliked}
			page, err := list(NewLedger(nil, LedgerConfig{Registers: r}))
			require.NoError(t, err)
			require.Len(t, page, 20, name)
			require.EqualValues(t, unliked+1, page[0].Edge.User, name)
			require.EqualValues(t, unliked+20, page[19].Edge.User, name)
			require.LessOrEqual(t, r.statements, statements, name)
			require.LessOrEqual(t, r.rows, 2*(unliked+20), name)
		}
	}
}
