package server

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/migrate/regionsync"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// The second region becomes home and is lost, while the first lags behind the third.
func TestRegionsSurviveTheLossOfHome(t *testing.T) {
	ctx, servers := t.Context(), serveText(t, "5", map[string]any{"erase.api": true})
	first, all := servers[0].assembly(), servers[0].assembly().AsSide().Embedded
	us, ap := caller{t, servers[0], "backend"}, caller{t, servers[2], "backend"}
	running := func() []*tier5.Stores {
		return tables.Map(first.Regions.Embedded(), func(r service.EmbeddedRegion) *tier5.Stores { return r.Databases.Region() })
	}
	promote := func(region int, lost, execute bool) (regionsync.Promoted, error) {
		topology, err := running()[0].Topology(ctx)
		require.NoError(t, err)
		return regionsync.Promotion{Regions: running(), Topology: topology, Home: running()[region], Lost: lost, Execute: execute}.Run(ctx)
	}
	const count, block = "/v1/count?item_type=post&item_id=", `{"blocker_id":"ann","blocked_id":"bob"}`

	ap.until("200 ", "PUT", "/v1/items", `{"item_type":"post","item_id":"a","owner_id":"ann"}`)
	ap.as("eve").write("POST", "/v1/like", post("a"))
	us.until(`"likes":1`, "GET", count+"a", "")
	_, err := promote(1, false, true)
	require.NoError(t, err)
	require.NoError(t, first.Stores.Regions.Refresh(ctx))
	require.Contains(t, us.call("GET", count+"a", ""), "200 ", "a planned promotion interrupts no reads")

	first.Regions.StopWorkers()
	ap.until("200 ", "PUT", "/v1/blocks", block)
	ap.until("200 ", "DELETE", "/v1/items", post("gone"))
	ap.until("202 ", "DELETE", "/v1/users/eve", "")
	ap.as("ann").until("404 ", "GET", count+"gone", "")
	require.Contains(t, us.as("bob").call("GET", count+"a", ""), "200 ", "the first region lags")
	_, err = all.Stop(ctx, "eu-west")
	require.NoError(t, err)

	require.Contains(t, ap.call("DELETE", "/v1/blocks", block), "503 ")
	for _, user := range []string{"new", "fickle"} {
		require.Contains(t, ap.as(user).call("POST", "/v1/like", post("fresh")), "202 ")
	}
	require.Contains(t, ap.as("fickle").call("DELETE", "/v1/like", post("fresh")), "202 ")
	require.Contains(t, ap.as("new").call("POST", "/v1/like", post("gone")), "404 ")

	_, err = promote(0, false, true)
	require.ErrorContains(t, err, "--lost")
	dry, err := promote(0, false, false)
	require.NoError(t, err)
	require.Equal(t, []any{true, 1, []string{"eu-west"}}, []any{dry.Lost, dry.Erasures, dry.Unreachable})
	done, err := promote(0, true, true)
	require.NoError(t, err)
	require.Equal(t, int64(2), done.Epoch)
	require.Positive(t, dry.Rows)
	require.GreaterOrEqual(t, done.Rows, dry.Rows, "the dry run copied nothing") // the erasure goes on meanwhile
	first.Regions.StartWorkers(ctx, first.Tier, first.Migration, servers[0].host.RegionMetrics(), func() {})
	ap.until("200 ", "DELETE", "/v1/items", post("later"))

	_, err = all.Start(ctx, "eu-west")
	require.NoError(t, err)
	for _, s := range slices.Backward(servers[0].regions()) {
		c := caller{t, s, "ann"}
		c.until("404 ", "GET", count+"later", "")
		c.until(`"likes":1`, "GET", count+"fresh", "")
		c.until(`"likes":0`, "GET", count+"a", "")
		c.until("404 ", "GET", count+"gone", "")
		c.as("bob").until("404 ", "GET", count+"a", "")
		c.as("backend").until(`"status":"erased"`, "DELETE", "/v1/users/eve", "")
	}
	checkVerification(t, running())
}

// checkVerification gives the home region one row of each kind that the other regions do not receive.
func checkVerification(t *testing.T, all []*tier5.Stores) {
	ctx, home, item := t.Context(), all[0], likes.Item{Type: 1, ID: 77}
	verify := func(repair bool, grace time.Duration) regionsync.Comparison {
		found, err := regionsync.Verification{Regions: all[:2], Repair: repair, Grace: grace, EventRetention: time.Hour, Progress: func(int) {}}.Run(ctx)
		require.NoError(t, err)
		found[0].From, found[0].To, found[0].Edges = "", "", 0
		return found[0]
	}
	require.Zero(t, verify(false, time.Minute))
	hash, view := home.All.HashUser(5), likes.Edge{Counter: likes.Views, Item: item}
	require.NoError(t, home.Tables().Write(ctx,
		tables.Batch{Table: tables.Blocks, Put: []tables.Row{{N: [9]int64{1, 2}}}},
		tables.Batch{Table: tables.Erasures, Put: []tables.Row{{N: [9]int64{0, 1, 1}, Bytes: string(hash[:])}}}))
	require.NoError(t, logrecord.AppendTo(ctx, home.Log, home.Layout, []likes.Mutation{
		{Op: likes.Add, Edge: view, Event: likes.NewEventID(time.Now())},
		{Op: likes.Add, Edge: view, Event: likes.EventID{1}},
		{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: 1}, Fixed: likes.ClockAt(time.Now(), 1)},
	}, map[string]string{store.Mirrored: "lost"}))
	want := regionsync.Comparison{Missing: 1, Erasures: 1, Catalog: 1, Events: 2, Tallies: 1}
	require.Equal(t, want, verify(false, 0))
	want.Tallies = 0
	require.Equal(t, want, verify(true, 0))
	require.Zero(t, verify(false, 0))
}

func TestARegionThatMissedAPromotionServesOnlyTheNewCatalog(t *testing.T) {
	t.Parallel()
	ctx, servers := t.Context(), serveText(t, "5", nil)
	all, home, returning := servers[0].assembly().AsSide().Embedded, servers[0].assembly().Databases.Region(), servers[1].assembly()
	returning.Regions.StopWorkers()
	running := caller{t, servers[2], "ann"}
	running.s.assembly().Regions.StopWorkers()
	topology, err := home.Topology(ctx)
	require.NoError(t, err)
	topology.Epoch++
	for _, s := range servers {
		_, err = s.assembly().Databases.Region().Adopt(ctx, topology)
		require.NoError(t, err)
	}
	_, err = all.Stop(ctx, "eu-west")
	require.NoError(t, err)
	caller{t, servers[0], "backend"}.write("DELETE", "/v1/items", post("gone"))

	const gone = "/v1/count?item_type=post&item_id=gone"
	require.NoError(t, running.s.assembly().Stores.Regions.Refresh(ctx))
	require.Contains(t, running.call("GET", gone, ""), "503 ")
	running.until("503 ", "GET", "/readyz", "")
	a := running.s.assembly()
	a.Regions.StartWorkers(ctx, a.Tier, a.Migration, running.s.host.RegionMetrics(), func() {})
	running.until("200 ", "GET", "/readyz", "")
	require.Contains(t, running.call("GET", gone, ""), "404 ")

	_, err = all.Start(ctx, "eu-west")
	require.NoError(t, err)
	servers = servers[0].regions()
	c := caller{t, servers[slices.IndexFunc(servers, func(s *Server) bool { return s.assembly().Config.Region == "eu-west" })], "ann"}
	c.until("200 ", "GET", "/readyz", "")
	require.Contains(t, c.call("GET", gone, ""), "404 ")
}
