package installation

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/erase"
	"likectl/tiers"
)

func tierInNewFolder(t *testing.T) *Tier {
	cfg := config.Default()
	cfg.Data = t.TempDir()
	tier := newTier(cfg, Options{})
	tier.Stores.Engine = tiers.SQLite
	return tier
}

func TestAReceiptNamesTheStoresThatMigrationsLeave(t *testing.T) {
	sqlite := migrate.Side{Tier: 1, Embedded: true}
	tier1, tier3, tier4 := migrate.Side{Tier: 1}, migrate.Side{Tier: 3}, migrate.Side{Tier: 4}
	for name, c := range map[string]struct {
		from, to migrate.Side
		step     migrate.Step
		hasFile  bool
		want     string
	}{
		"on the way to Postgres":  {sqlite, tier1, migrate.Switched, true, "^$"},
		"on Postgres":             {sqlite, tier1, migrate.Finished, true, "^the user's rows in the SQLite file[^;]*$"},
		"with the file deleted":   {sqlite, tier1, migrate.Finished, false, "^$"},
		"rolled back to SQLite":   {sqlite, tier1, migrate.RolledBack, true, "^the user's rows in the Postgres[^;]*$"},
		"on the way to Cassandra": {tier3, tier4, migrate.Copying, false, "^Cassandra tombstones[^;]*$"},
		"with both":               {tier3, tier4, migrate.Copying, true, "^Cassandra tombstones.*; the user's rows in the SQLite file"},
	} {
		t.Run(name, func(t *testing.T) {
			tier := tierInNewFolder(t)
			tier.Record = migrate.Record{Route: []migrate.Side{c.from, c.to}, Step: c.step}
			tier.Side = tier.Record.Side(tier.Record.Serving())
			if !tier.Side.Embedded {
				tier.Stores.Engine = tiers.Postgres
			}
			if c.hasFile {
				require.NoError(t, os.WriteFile(datadir.DatabaseIn(tier.Config.Data), nil, 0o600))
			}
			require.Regexp(t, c.want, tier.migrationRemains())
		})
	}
}

func TestAReceiptNamesTheLogInTheDataFolder(t *testing.T) {
	tier := tierInNewFolder(t)
	require.Zero(t, tier.readLogLifetime(t.Context()))
	require.NoError(t, os.Mkdir(filepath.Join(tier.Config.Data, logFolder), 0o700))
	found := tier.readLogLifetime(t.Context())
	require.Contains(t, found.Remains, "in the data folder's log")
	require.Equal(t, tier.Config.Kafka.Retention, found.AtMost)
}

func TestAReceiptNamesTheTopicsOfEveryRegion(t *testing.T) {
	endless := kmsg.DescribeConfigsResponseResource{Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: "retention.ms", Value: new("-1")}}}
	denied := kmsg.DescribeConfigsResponseResource{ErrorCode: kerr.TopicAuthorizationFailed.Code}
	tier := tierInNewFolder(t)
	var all erase.LogLifetime
	for _, settings := range []kmsg.DescribeConfigsResponseResource{endless, denied, denied} {
		broker, err := kfake.NewCluster(kfake.NumBrokers(1))
		require.NoError(t, err)
		t.Cleanup(broker.Close)
		broker.ControlKey(kmsg.DescribeConfigs.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			broker.KeepControl()
			return &kmsg.DescribeConfigsResponse{Version: r.GetVersion(), Resources: []kmsg.DescribeConfigsResponseResource{settings}}, nil, true
		})
		region := tier.Config
		region.Kafka.Addrs = broker.ListenAddrs()
		region.Kafka.Timeout = time.Minute
		tier.addLifetime(t.Context(), &all, region)
	}
	require.Regexp(t, "^[^;]*has no time limit; [^;]*could not be read[^;]*$", all.Remains)
	require.Greater(t, all.AtMost, tier.Config.Kafka.Retention)
}
