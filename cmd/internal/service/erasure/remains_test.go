package erasure

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlite"
)

func embeddedService(t *testing.T) *Remains {
	cfg := config.Default()
	cfg.Data = t.TempDir()
	return &Remains{Config: cfg, Side: planner.SideOf(cfg), Migration: func() *migrate.Record { return new(migrate.Record) }}
}

func TestAReceiptNamesTheStoresThatMigrationsLeave(t *testing.T) {
	sqlite := migrate.Side{Tier: 1, Embedded: true}
	tier1, tier3, tier4 := migrate.Side{Tier: 1}, migrate.Side{Tier: 3}, migrate.Side{Tier: 4}
	for name, c := range map[string]struct {
		from, to migrate.Side
		step     migrate.Step
		want     string
	}{
		"on the way to Postgres":  {sqlite, tier1, migrate.Switched, "^$"},
		"on Postgres":             {sqlite, tier1, migrate.Finished, "^$"},
		"rolled back to SQLite":   {sqlite, tier1, migrate.RolledBack, "^the user's rows in the Postgres[^;]*$"},
		"on the way to Cassandra": {tier3, tier4, migrate.Copying, "^Cassandra tombstones[^;]*$"},
	} {
		t.Run(name, func(t *testing.T) {
			service := embeddedService(t)
			record := migrate.Record{Route: []migrate.Side{c.from, c.to}, Step: c.step}
			service.Migration = func() *migrate.Record { return &record }
			service.HasFolderLog = func() bool { return false }
			service.Side = record.Side(record.Serving())
			require.Regexp(t, c.want, service.OfMigrations())
		})
	}
}

func TestAFileThatNoMigrationHasLeftIsSearchedToo(t *testing.T) {
	service := embeddedService(t)
	db, err := sqlite.Open(t.Context(), datadir.DatabaseIn(service.Config.Data))
	require.NoError(t, err)
	_, err = db.AddNames(t.Context(), []ids.Entry{{Key: 7, Digest: 1, Text: "ann"}})
	require.NoError(t, errors.Join(err, db.Close()))
	require.Empty(t, service.InLeftFile(t.Context(), 7), "the service's own file")

	service.Side.Embedded = false
	require.Contains(t, service.InLeftFile(t.Context(), 7), "still has the user")
	require.Empty(t, service.InLeftFile(t.Context(), 8))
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
