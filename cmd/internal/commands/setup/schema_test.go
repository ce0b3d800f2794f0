package setup

import (
	"bytes"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/config"
	containers "likectl/testcontainers"
)

// TestUpOfSeveralDatabases: each database gets the tables, and the first one's hash key and erasures. The output names
// the database.
func TestUpOfSeveralDatabases(t *testing.T) {
	ctx := t.Context()
	server := containers.SharedPostgres(t)
	cfg := config.Default()
	cfg.Tier = 3
	for range 2 {
		cfg.Postgres.Clusters = append(cfg.Postgres.Clusters, config.Database{DSN: config.Secret(server.Database(t))})
	}
	cfg.Postgres.DSN = cfg.Postgres.Clusters[0].DSN // as it is loaded
	done, err := schemaUp(ctx, cfg)
	require.NoError(t, err)
	status, err := schemaStatus(ctx, cfg)
	require.NoError(t, err)
	require.Len(t, done, len(status))
	steps := len(status) / 2
	for i, m := range status {
		require.Contains(t, m.Name, []string{"database 0: ", "database 1: "}[i/steps])
		require.False(t, m.AppliedAt.IsZero())
		require.Equal(t, m.Name, done[i].Name)
	}
	var keys [2][16]byte
	for i, c := range cfg.Postgres.Clusters {
		conn, err := pgx.Connect(ctx, c.DSN.Reveal())
		require.NoError(t, err)
		require.NoError(t, conn.QueryRow(ctx, "select user_hash_key from likectl_meta").Scan(&keys[i]))
		if i == 0 {
			_, err = conn.Exec(ctx, "insert into erasures (user_hash, begun_at, finished_at, merged) values (gen_random_uuid(), now(), now(), false)")
			require.NoError(t, err)
		}
		require.NoError(t, conn.Close(ctx))
	}
	require.Equal(t, keys[0], keys[1])

	done, err = schemaUp(ctx, cfg)
	require.NoError(t, err)
	require.Len(t, done, 1)
	require.Equal(t, "database 1: records of 1 erased users copied from database 0", done[0].Name)
	done, err = schemaUp(ctx, cfg)
	require.NoError(t, err)
	require.Empty(t, done)

	cfg.Postgres.Clusters[1].DSN = "postgres://u:hunter2@127.0.0.1:1/x"
	_, err = schemaUp(ctx, cfg)
	require.Error(t, err)
	require.NotContains(t, err.Error(), "hunter2")
}

// TestOneDatabaseIsListedWithoutANumber, as before there could be several.
func TestOneDatabaseIsListedWithoutANumber(t *testing.T) {
	cfg := config.Default()
	cfg.Postgres.DSN = config.Secret(containers.SharedPostgres(t).Database(t))
	done, err := schemaUp(t.Context(), cfg)
	require.NoError(t, err)
	var text bytes.Buffer
	require.NoError(t, printMigrations(&text, cli.Table, done))
	require.Contains(t, text.String(), "00001_edges.sql")
	require.NotContains(t, text.String(), "database")
}

// TestALayoutThatDiffersIsNamed, in whichever database.
func TestALayoutThatDiffersIsNamed(t *testing.T) {
	server := containers.SharedPostgres(t)
	cfg := config.Default()
	cfg.Tier = 3
	for range 2 {
		cfg.Postgres.Clusters = append(cfg.Postgres.Clusters, config.Database{DSN: config.Secret(server.Database(t))})
	}
	cfg.Postgres.DSN = cfg.Postgres.Clusters[0].DSN
	_, err := schemaUp(t.Context(), cfg)
	require.NoError(t, err)
	cmd := NewSchemaCmd()
	cmd.SetContext(t.Context())
	var out bytes.Buffer
	cmd.SetErr(&out)
	require.NoError(t, warnPartitions(cmd, cfg))
	require.Empty(t, out.String())
	cfg.Postgres.Partitions = 4
	require.NoError(t, warnPartitions(cmd, cfg))
	require.Contains(t, out.String(), "database 0: the edges are in 1 partitions")
	require.Contains(t, out.String(), "database 1: the edges are in 1 partitions")
}
