package server

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestCommandsOnPostgresRefuseAConfigurationThatLacksSomething(t *testing.T) {
	ctx, pg := t.Context(), containers.SharedPostgres(t)
	dsn := pg.Database(t)
	_, err := postgres.SchemaUpPartitioned(ctx, dsn, 2)
	require.NoError(t, err)

	t.Run("the normal form of migrated ids", func(t *testing.T) {
		target, dsn := filepath.Join(t.TempDir(), "target.yaml"), pg.Database(t)
		_, err := postgres.SchemaUpPartitioned(ctx, dsn, 2)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(target, fmt.Appendf(nil, "postgres: {dsn: %q}\nids: {users: text, items: text, nfc: true}", dsn), 0o600))
		s := serveText(t, "1", map[string]any{"ids.nfc": true})[0]
		caller{t, s, "ann"}.write("POST", "/v1/like", post("a"))
		_, err = s.host.Migrate(ctx, migrate.Request{Action: migrate.ActionRun, Target: target, Execute: true})
		require.NoError(t, err)
		require.Eventually(t, func() bool { return s.assembly().Postgres != nil && !s.host.Node.Record().Active() }, time.Minute, 20*time.Millisecond)
		without := s.assembly().Config
		without.IDs.NFC = false
		require.ErrorContains(t, service.Target{Config: without, Admin: ""}.With(ctx, service.Options{}, func(*service.Service) error { return nil }), "set ids.nfc to true")
	})

	cfg := byFolder(t.TempDir())
	cfg.Postgres.DSN = config.Secret(dsn)
	assembly, err := service.Assemble(ctx, cfg, service.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, assembly.Close(ctx)) }()
	require.NoError(t, assembly.Barrier(ctx))

	t.Run("the log", func(t *testing.T) {
		require.NoError(t, assembly.Databases.EditProfile(ctx, func(p *settings.Profile) { p.Tier = 3 }))
		require.Equal(t, cli.Usage, cli.CodeOf(assembly.Barrier(ctx)))
		require.ErrorContains(t, assembly.Tier.Erasures.BeginErase(ctx, []likes.UserID{1}, 2), "does not name its log")

		eraseUser(t, assembly.Tier.Erasures, 3)
		require.NoError(t, assembly.Postgres[0].EraseDirty(ctx, 3, func([]likes.Edge) error { return nil })) // as an aggregator does, however far it lags
		assembly.Secret = make([]byte, 32)
		receipts, err := assembly.Receipts(cfg)
		require.NoError(t, err)
		_, err = receipts.Receipt(ctx, 3)
		require.ErrorContains(t, err, "may still wait in the log")
	})
	t.Run("the regions", func(t *testing.T) {
		require.NoError(t, assembly.Databases.EditProfile(ctx, func(p *settings.Profile) { p.Tier, p.Regions = 5, []string{"a", "b"} }))
		require.ErrorContains(t, assembly.Tier.Erasures.BeginErase(ctx, []likes.UserID{1}, 0), "one region of tier 5")
		_, err := service.Assemble(ctx, cfg, service.Options{})
		require.Equal(t, cli.Usage, cli.CodeOf(err))
	})
}
