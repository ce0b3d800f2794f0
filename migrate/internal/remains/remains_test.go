package remains

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/erase"
)

func embeddedService(t *testing.T) *Service {
	cfg := config.Default()
	cfg.Data = t.TempDir()
	return &Service{Config: cfg, Side: sides.Of(cfg), Migration: func() *migrate.Record { return new(migrate.Record) }}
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
			service := embeddedService(t)
			record := migrate.Record{Route: []migrate.Side{c.from, c.to}, Step: c.step}
			service.Migration = func() *migrate.Record { return &record }
			service.HasFolderLog = func() bool { return false }
			service.Side = record.Side(record.Serving())
			if c.hasFile {
				require.NoError(t, os.WriteFile(datadir.DatabaseIn(service.Config.Data), nil, 0o600))
			}
			require.Regexp(t, c.want, service.OfMigrations())
		})
	}
}

func TestAReceiptNamesTheTopicsOfEveryRegion(t *testing.T) {
	endless := kmsg.DescribeConfigsResponseResource{Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: "retention.ms", Value: new("-1")}}}
	denied := kmsg.DescribeConfigsResponseResource{ErrorCode: kerr.TopicAuthorizationFailed.Code}
	service := embeddedService(t)
	var all erase.LogLifetime
	for _, settings := range []kmsg.DescribeConfigsResponseResource{endless, denied, denied} {
		broker, err := kfake.NewCluster(kfake.NumBrokers(1))
		require.NoError(t, err)
		t.Cleanup(broker.Close)
		broker.ControlKey(kmsg.DescribeConfigs.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			broker.KeepControl()
			return &kmsg.DescribeConfigsResponse{Version: r.GetVersion(), Resources: []kmsg.DescribeConfigsResponseResource{settings}}, nil, true
		})
		region := service.Config
		region.Kafka.Addrs = broker.ListenAddrs()
		region.Kafka.Timeout = time.Minute
		service.addLifetime(t.Context(), &all, region)
	}
	require.Regexp(t, "^[^;]*has no time limit; [^;]*could not be read[^;]*$", all.Remains)
	require.Greater(t, all.AtMost, service.Config.Kafka.Retention)
}
