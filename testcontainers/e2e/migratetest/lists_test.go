package migratetest

import (
	"maps"
	"slices"

	"github.com/stretchr/testify/require"

	"likectl/pkg/client"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// newsItems have the same owner and topic as the private item.
var newsItems = []string{"/a", "/b", "/c"}

// checkLists compares the top lists and a history with the rows of an export.
func (p *product) checkLists(t require.TestingT, rows [][]string) {
	ctx, up, fan := p.t.Context(), likes.ConfiguredCounter(10, false), p.names.User("fan")
	for _, q := range []client.TopQuery{{}, {Score: "vote"}, {Owner: p.names.User("user0")}, {Topic: "news", Score: "vote"}} {
		want := map[string]int64{}
		for _, row := range rows {
			if row[4] == "up" {
				want[row[2]]++
			} else if row[4] == "down" && q.Score != "" {
				want[row[2]]--
			}
		}
		maps.DeleteFunc(want, func(item string, n int64) bool {
			return n <= 0 || item == "/private" || (q.Owner != 0 || q.Topic != "") && !slices.Contains(newsItems, item)
		})
		q.Type, q.Counter, q.Limit, q.Viewer = 1, up, 100, fan
		for _, q.Window = range []string{"1h", "30d", "365d", "all"} {
			list, err := p.api.Top(ctx, q)
			require.NoError(t, err)
			got := map[string]int64{}
			for _, r := range list {
				got[p.names.Text(ids.Items, int64(r.Item.ID))] = r.Count
			}
			require.Equal(t, want, got, "%+v", q)
		}
		if q.Score == "" {
			days, err := p.api.History(ctx, up, fan, likes.Item{Type: 1, ID: p.names.Item("/a")}, 2)
			require.NoError(t, err)
			require.Equal(t, want["/a"], days[0].Count+days[1].Count)
		}
	}
	_, err := p.api.History(ctx, up, fan, likes.Item{Type: 1, ID: p.names.Item("/private")}, 2)
	require.ErrorIs(t, err, likes.ErrNotFound)
}
