package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/migrate/regionsync"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

func TestARegionWithAGapIsNotReadyUntilRepaired(t *testing.T) {
	ctx, servers := t.Context(), serveText(t, "5", nil)
	first, all := servers[0].assembly(), servers[0].assembly().AsSide().Embedded
	caller{t, servers[0], "ann"}.write("POST", "/v1/like", post("a"))
	// The region's servers start for the first time, long after its join.
	servers[2].assembly().Regions.StopWorkers()
	require.NoError(t, servers[2].assembly().Databases.Region().Tables().SetNote(ctx, "joined", `[{"End":1,"StartBy":"2020-01-01T00:00:00Z"}]`))
	_, err := all.Stop(ctx, "ap-south")
	require.NoError(t, err)
	_, err = all.Start(ctx, "ap-south")
	require.NoError(t, err)

	ap := caller{t, servers[0].regions()[2], "ann"}
	ap.until(`"likes":1`, "GET", "/v1/count?item_type=post&item_id=a", "")
	require.Contains(t, ap.call("GET", "/readyz", ""), "503 ")
	require.Contains(t, ap.call("GET", "/readyz", ""), `"warming":true`)

	regions := tables.Map(first.Regions.Embedded(), func(r service.EmbeddedRegion) *tier5.Stores { return r.Databases.Region() })
	_, err = regionsync.Uncounted(ctx, regions[2])
	require.ErrorIs(t, err, regionsync.ErrGap)
	_, err = regionsync.Verification{Regions: regions, Repair: true, Grace: time.Second, EventRetention: time.Hour, Progress: func(int) {}}.Run(ctx)
	require.NoError(t, err)
	ap.until("200 ", "GET", "/readyz", "")
}
