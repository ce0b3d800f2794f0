package followedlikers_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/followedlikers"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/feedtest"
)

func TestMain(m *testing.M) { containers.Main(m) }

// countedEdges counts the likers that were listed.
type countedEdges struct {
	store.Edges
	listed int
}

func (e *countedEdges) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error) {
	page, err := e.Edges.Likers(ctx, c, item, after, limit)
	e.listed += len(page)
	return page, err
}

func TestFind(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		// Each viewer follows as many even users as its id says, and user 2 blocks them all.
		viewers := []int64{5, 151, followedlikers.MaxFollows + 1}
		var follows, blocks []tables.Row
		for _, viewer := range viewers {
			blocks = append(blocks, tables.Row{N: [9]int64{2, viewer}})
			for n := range viewer {
				follows = append(follows, tables.Row{N: [9]int64{viewer, 2 + 2*n}})
			}
		}
		require.NoError(t, r.DB.Tables().Write(t.Context(), tables.Batch{Table: tables.Follows, Put: follows}, tables.Batch{Table: tables.Blocks, Put: blocks}))
		likers := map[int][]int{1: {2, 3, 6, 8, 10, 12}, 2: {8, 300, 2002}, 3: {10, 280, 1900, 1902}}
		for n := range 1200 {
			likers[3] = append(likers[3], 3001+n)
		}
		for n := range 80 {
			likers[1] = append(likers[1], 3001+n)
		}
		for item, users := range likers {
			r.Replay(tables.Map(users, func(user int) likes.Mutation { return feedtest.Write(likes.Set, user, item, time.Now()) })...)
			r.Replay(feedtest.Write(likes.Clear, 4, item, time.Now()))
		}
		edges := &countedEdges{Edges: r.DB}
		f := followedlikers.Finder{Databases: func() tables.Databases { return tables.Databases{Stores: []tables.Store{r.DB.Tables()}} }, Edges: edges, Catalog: r.DB}
		for viewer, want := range map[int64][5][]likes.UserID{
			1:          {},
			viewers[0]: {1: {6, 8, 10}, 2: {8}, 3: {10}},
			viewers[1]: {1: {6, 8, 10}, 2: {8, 300}, 3: {10, 280}},
			viewers[2]: {1: {6, 8, 10}, 2: {8, 300}, 3: {10, 280, 1900}},
		} {
			found, partial, err := f.Find(t.Context(), likes.Likes, likes.UserID(viewer), []likes.Item{{Type: 1, ID: 3}, {Type: 1, ID: 1}, {Type: 1, ID: 4}, {Type: 1, ID: 2}})
			require.NoError(t, err)
			var got [5][]likes.UserID
			for _, m := range found {
				got[m.Edge.Item.ID] = append(got[m.Edge.Item.ID], m.Edge.User)
			}
			require.Equal(t, want, got)
			require.Equal(t, viewer == slices.Max(viewers), partial)
		}
		require.Equal(t, 2*len(likers[2]), edges.listed, "only the smallest item's rows are worth reading")
	})
}
