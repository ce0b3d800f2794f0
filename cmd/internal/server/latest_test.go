package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestLikersAreIndexedOnceNoEarlierReleaseRuns(t *testing.T) {
	ctx := t.Context()
	settings := realBackends(t, 4)
	cfg, err := config.Load("", settings)
	require.NoError(t, err)
	containers.SharedCassandra(t).CQL(t, "TRUNCATE "+cfg.Cassandra.Keyspace+".item_latest")
	db, err := postgres.Open(ctx, cfg.Postgres.Store(cfg.Postgres.DSN))
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	require.NoError(t, db.Heartbeat(ctx, "earlier", []byte(`{"tier":4}`)))

	ann := caller{t, serveText(t, "4", settings)[0], "ann"}
	ann.write("POST", "/v1/like", post("a"))
	ann.until(`"likers":{"post:a":["ann"]}`, "GET", "/v1/reactions?item_type=post&item_ids=a&likers=1", "")

	var out strings.Builder
	_, err = service.FillByTime(ctx, cfg, &out)
	require.ErrorContains(t, err, "kafka.stripes 2", "the server has other stripes than the default")

	cfg = ann.s.assembly().Config
	filled, err := service.FillByTime(ctx, cfg, &out)
	require.NoError(t, err)
	require.False(t, filled)
	require.Contains(t, out.String(), "these instances run an earlier release: earlier;")

	require.NoError(t, db.RemovePeer(ctx, "earlier"))
	filled, err = service.FillByTime(ctx, cfg, &out)
	require.NoError(t, err)
	require.True(t, filled)
	ann.until(`"likers":{"post:a":["ann"]}`, "GET", "/v1/reactions?item_type=post&item_ids=a&likers=1", "")
}
