package tiers

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sqlstore"
	"likectl/tiers/internal/reactioncache"
	"likectl/tiers/tier4"
	"likectl/tiers/tier4/bloomfilter"
)

type atGeneration7 struct{ *postgres.Store }

func (atGeneration7) SetGeneration(context.Context) (int64, error) { return 7, nil }

func TestTheLogTiersGetTheirBackendsAbilities(t *testing.T) {
	db := atGeneration7{}
	tier := &Tier{cfg: config.Default(), log: slog.New(slog.DiscardHandler)}
	tier.stores = Stores{All: db, Databases: []sqlstore.Database{db}, Cache: new(redis.Store), Log: new(kafka.Late)}
	tier.Ledgers = tier.stores.Ledgers("")

	b := tier.unguarded(nil)
	require.Implements(t, (*localcache.ChangeLog)(nil), b.Cache)
	require.Implements(t, (*reactioncache.Editor)(nil), b.SetCache)
	require.Implements(t, (*reactioncache.BulkReader)(nil), b.Databases[0].Sets)
	require.Implements(t, (*store.MixedReader)(nil), b.Databases[0].Store)
	require.NotNil(t, b.Databases[0].OutdateCache)
	require.NotNil(t, b.Brokers)

	tier.cfg.Tier = 4
	ledger := tier.split(&b, tier4.LedgerConfig{}, bloomfilter.Config{}, Hooks{}).ledgers[0]
	require.Same(t, ledger, b.Databases[0].Store, "a wrapper would hide the Bloom filter")
	require.Same(t, ledger, b.Databases[0].Sets, "a wrapper would hide that edges are stored late")
	generation, err := ledger.SetGeneration(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 7, generation, "the ledger has its database's abilities")
	require.NoError(t, tier.Close(t.Context()))
}
