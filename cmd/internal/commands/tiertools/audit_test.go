package tiertools

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestAnItemIsNamedByItsTextIDOrItsKey(t *testing.T) {
	ctx, file := t.Context(), filepath.Join(t.TempDir(), "tier5.yaml")
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	// The command does not connect to Kafka or Cassandra.
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "tier: 5\nids: {items: text}\ndata: %q\nregion: us\n"+
		"regions: [{name: us, keyspace: us, postgres: [%q], redis: [%q], kafka: [%[3]q], cassandra: [%[3]q]}]",
		t.TempDir(), dsn, containers.StartRedis(t).Addr()), 0o600))
	cfg, err := config.Load(file, nil)
	require.NoError(t, err)
	assembly, err := service.OpenPublished(ctx, cfg)
	require.NoError(t, err)
	key, err := service.Key[int64](ctx, assembly.Codec, ids.Items, ids.Create, "hello:world")
	require.NoError(t, err)
	require.NoError(t, assembly.Close(ctx))
	conn, err := pgx.Connect(ctx, dsn)
	require.NoError(t, err)
	_, err = conn.Exec(ctx, "insert into edge_counts (counter, item_type, item_id, shard, count, changes) values (1, 1, $1, 0, 7, 1)", key)
	require.NoError(t, err)
	require.NoError(t, conn.Close(ctx))

	for _, item := range []string{"post:hello:world", fmt.Sprint("post:", key)} {
		cmd, out := NewAuditCmd(), new(strings.Builder)
		cmd.SetOut(out)
		cmd.SetArgs([]string{"-c", file, "--item", item})
		require.NoError(t, cmd.ExecuteContext(ctx))
		require.Contains(t, out.String(), "exact count in us: 7\n")
	}
}
