package service

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	containers "likectl/testcontainers"
	"likectl/tiers"
)

func TestACopysRollbackKeepsTheOriginalsKeyspace(t *testing.T) {
	ctx := t.Context()
	original := newDatabase(t)
	copied := containers.SharedPostgres(t).CopyDatabase(t, original.Reveal())
	edgeStore := hangingUp(t)
	target := migrate.Side{Tier: 4, Topic: "target", File: filepath.Join(t.TempDir(), "tier4.yaml")}
	const file = "tier: 4\npostgres: {dsn: %q}\ncassandra: {addrs: [%q]}\n"
	require.NoError(t, os.WriteFile(target.File, fmt.Appendf(nil, file, original.Reveal(), edgeStore), 0o600))

	rollBackIn := func(dsn config.Secret) error {
		cfg := config.Default()
		cfg.Tier = 3
		cfg.Postgres.DSN = dsn
		assembly, err := OpenStores(ctx, cfg, planner.Databases, nil)
		require.NoError(t, err)
		defer func() { require.NoError(t, assembly.Close(ctx)) }()
		assembly.Tier = new(tiers.Tier) // the last step needs only the stores
		record := &migrate.Record{Route: []migrate.Side{assembly.Migration.Side, target}, Step: migrate.Aborting}
		return assembly.AsSide().Move(cfg, record, nil).Retire(ctx, nil, migrate.Target)
	}
	require.ErrorContains(t, rollBackIn(newDatabase(t)), "names another database")
	require.ErrorContains(t, rollBackIn(original+"&connect_timeout=60"), edgeStore, "the original goes on to Cassandra, under any DSN")
	t.Setenv("LIKECTL_POSTGRES_DSN", copied)
	require.ErrorContains(t, rollBackIn(config.Secret(copied)), "names another database")
}
