package doctor

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// TestClusters: each database is checked, and that all remember the same erased users.
func TestClusters(t *testing.T) {
	server := containers.SharedPostgres(t)
	first, second := migrated(t, server), migrated(t, server)
	exec := func(on, sql string) {
		t.Helper()
		c, err := pgx.Connect(t.Context(), on)
		require.NoError(t, err)
		_, err = c.Exec(t.Context(), sql)
		require.NoError(t, err)
		require.NoError(t, c.Close(t.Context()))
	}
	cfg := embedded(t)
	cfg.Tier = 3
	cfg.Postgres.Clusters = []config.Database{{DSN: config.Secret(first)}, {DSN: config.Secret(second)}}
	cfg.Postgres.DSN = cfg.Postgres.Clusters[0].DSN // as it is loaded
	look := func() map[string]State {
		t.Helper()
		all := states(t, Run(t.Context(), cfg, 1))
		for check := range all { // of a server that all tests share
			if strings.HasSuffix(check, "copies") || strings.HasSuffix(check, "connections") || strings.HasSuffix(check, "transactions") {
				delete(all, check)
			}
		}
		return all
	}
	all := look()
	for _, check := range []string{"database 0: postgres", "database 0: postgres schema", "database 1: postgres", "database 1: table edges", "database 1: erasures"} {
		require.Equal(t, OK, all[check], check)
	}

	require.Empty(t, all["slots"])
	exec(first, "insert into likectl_move (record) values ('{}')")
	require.Equal(t, Warn, look()["slots"])
	exec(first, `delete from likectl_move; insert into likectl_slots (cluster, version, home, states, epochs, offsets, epoch, catalog_move)
		select 0, 1, zeros, zeros, '{}', '{}', 1, 1 from decode(repeat('00', 256), 'hex') as zeros`)
	require.Equal(t, Warn, look()["slots"])

	exec(first, "insert into erasures (user_hash, begun_at, finished_at, merged) values (gen_random_uuid(), now(), now(), false)")
	require.Equal(t, Fail, look()["database 1: erasures"], "a record is missing")
	_, err := postgres.Join(t.Context(), first, second)
	require.NoError(t, err)
	require.Equal(t, OK, look()["database 1: erasures"])
	exec(second, "update likectl_meta set user_hash_key = gen_random_uuid()")
	require.Equal(t, Fail, look()["database 1: erasures"], "another key")

	cfg.Postgres.Clusters[1].DSN = "postgres://u:hunter2@127.0.0.1:1/x"
	r := Run(t.Context(), cfg, 1)
	require.Equal(t, Fail, states(t, r)["database 1: postgres"])
	require.Equal(t, OK, states(t, r)["database 0: postgres schema"], "the others are looked at all the same")
	for _, f := range r.Findings {
		require.NotContains(t, f.Found+f.Means+f.Do, "hunter2")
		switch f.Check {
		case "database 0: clock":
			require.Contains(t, f.Means, "likes are ordered by", "at this tier they depend on it")
		case "database 1: postgres":
			require.Contains(t, f.Means, "into the log", "at this tier they are taken")
		}
	}
}

// TestAnotherTopic: a database that counts another log fails where a server is refused.
func TestAnotherTopic(t *testing.T) {
	dsn := migrated(t, containers.SharedPostgres(t))
	cfg := embedded(t)
	cfg.Postgres.DSN = config.Secret(dsn)
	look := func(tier int, topic string) State {
		cfg.Tier, cfg.Kafka.Topic = tier, topic
		return states(t, Run(t.Context(), cfg, 1))["postgres topic"]
	}
	require.Empty(t, look(3, "lkes"), "it counts none yet")
	c, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	_, err = c.Exec(t.Context(), "insert into likectl_log (topic, partition) values ('likes', 0)")
	require.NoError(t, err)
	require.NoError(t, c.Close(t.Context()))
	require.Equal(t, Fail, look(3, "lkes"))
	require.Empty(t, look(3, "likes"))
	require.Empty(t, look(2, "lkes"), "this tier has no log")
}
