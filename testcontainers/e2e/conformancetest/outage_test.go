package conformancetest

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
)

func TestAnOutageKeepsCountsAndReportsUnknownReactions(t *testing.T) {
	ctx, db := t.Context(), containers.StartPostgres(t)
	env := []string{
		"LIKECTL_POSTGRES_DSN=" + db.DSN("postgres"), "LIKECTL_REDIS_ADDRS=" + containers.StartRedis(t).Addr(), "LIKECTL_SECRET=" + hex.EncodeToString(secret),
	}
	bin := tiertest.Build(t)
	tiertest.Likectl(t, bin, env, "schema", "up")
	server := tiertest.StartServer(t, bin, env, "--tier", "2", "--data", t.TempDir())
	c, err := likectl.Dial(ctx, server.URL, likectl.Options{Secret: secret})
	require.NoError(t, err)
	defer c.Close()
	items := []likectl.Item{{Type: "post", ID: "1"}}
	require.NoError(t, errOf(c.Like(ctx, "7", items[0])))
	require.NoError(t, errOf(c.Reactions(ctx, "7", items, "likes")))

	db.Kill(t)
	page, err := c.Reactions(ctx, "8", items, "likes")
	require.ErrorIs(t, err, likectl.ErrUnavailable)
	require.Len(t, page, 1)
	require.ErrorIs(t, page[0].Err, likectl.ErrUnavailable)
	require.True(t, page[0].MineUnknown)
	require.EqualValues(t, 1, page[0].Counts["likes"])
}
