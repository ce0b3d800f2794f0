package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/keycollect"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

func TestCollectKeepsEveryIDThatIsInUse(t *testing.T) {
	collideHashes(t)
	const invented = 30 // they take the first keys of the later ids
	for _, setup := range []string{"1", "4"} {
		settings := map[string]any{"data": t.TempDir()}
		var cfg config.Config
		t.Run("fill tier "+setup, func(t *testing.T) {
			s := serveText(t, setup, settings)[0]
			ctx, ann, db := t.Context(), caller{t, s, "ann"}, s.assembly().Databases.Tables()[0]
			old := func(name string, counter likes.Counter, n int64) { // its event ids have expired
				id, err := service.Key[likes.ItemID](ctx, s.assembly().Codec, ids.Items, ids.Create, name)
				require.NoError(t, err)
				row := tables.CountRow(store.Counted{Key: store.Key{Counter: counter, Item: likes.Item{Type: 1, ID: id}}, N: n})
				require.NoError(t, db.Write(ctx, tables.Batch{Table: tables.Counters, Put: []tables.Row{row}}))
			}
			for i := range invented {
				old(fmt.Sprint("invented", i), likes.Views, 1)
			}
			old("popular", likes.Views, 2)
			old("shared", likes.Shares, 1)
			ann.write("POST", "/v1/like", post("liked"))
			ann.as("backend").write("PUT", "/v1/items", post("private", `"owner_id":"bob","visibility":"private"`))
			ann.write("POST", "/v1/view", post("recent", fmt.Sprintf(`"event_id":"%v"`, likes.NewEventID(time.Now()))))
			cfg = s.cfg
		})
		run := func(maxViews int64, dryRun bool) keycollect.Summary {
			sum, err := service.CollectIDs(t.Context(), cfg, keycollect.Options{MaxViews: maxViews, DryRun: dryRun, Read: func(int) {}})
			require.NoError(t, err)
			return sum
		}
		require.Equal(t, keycollect.Summary{IDs: invented + 5}, run(0, false))
		planned := run(1, true)
		require.GreaterOrEqual(t, planned.Unused, int64(invented-8))
		require.Equal(t, planned, run(1, false))
		require.Equal(t, planned.IDs-planned.Unused, run(1, false).IDs)

		ann := caller{t, serveText(t, setup, settings)[0], "ann"}
		for item, want := range map[string]string{"popular": `"views":2`, "recent": `"views":1`, "liked": `"likes":1`, "shared": `"shares":1`, "private": "404 "} {
			ann.until(want, "GET", "/v1/count?item_type=post&counter_types=likes,views,shares&item_id="+item, "")
		}
	}
}
