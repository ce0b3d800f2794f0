package app

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/longtest"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/tiers/tiertest"
)

// A second server reads, since the first would answer from memory even if it had stored no id.
func TestTextIDsBehindAPooler(t *testing.T) {
	pg := containers.SharedPostgres(t)
	dsn := pg.MigratedDatabase(t, "text_ids", postgres.SchemaUp)
	settings := map[string]any{"postgres.dsn": containers.StartPgBouncer(t, pg.Addr(), 4).Through(t, dsn), "data": filepath.Join(t.TempDir(), "data")}
	writer := caller{t, serveText(t, "1", settings)[0], "backend"}
	require.Contains(t, writer.as("auth0|zoë").call("POST", "/v1/like", post("a-slug")), "200 {")
	require.Contains(t, writer.call("PUT", "/v1/items", post("draft", `"owner_id":"ann","visibility":"private"`)), "200 {")

	reader := caller{t, serveText(t, "1", settings)[0], "ann"}
	require.Contains(t, reader.call("GET", "/v1/likers?item_type=post&item_id=a-slug", ""), `"user_id":"auth0|zoë"`)
	require.Contains(t, reader.call("GET", "/v1/count?item_type=post&item_id=draft", ""), "200 {")
	require.Contains(t, reader.as("bob").call("GET", "/v1/count?item_type=post&item_id=draft", ""), "404 {")
}

func TestTextIDsConformOnTier4Servers(t *testing.T) {
	name := tiertest.NameOf(t)
	settings := map[string]any{
		"tier": 4, "postgres.dsn": containers.SharedPostgres(t).MigratedDatabase(t, "text_ids", postgres.SchemaUp),
		"redis.addrs": containers.StartRedis(t).Addr(),
		"kafka.addrs": containers.SharedKafka(t).Addr(), "kafka.topic": "likes-" + name, "kafka.dead_letter_topic": "dead-" + name,
		"kafka.replication": 1, "kafka.min_isr": 1,
		"cassandra.addrs": containers.SharedCassandra(t).Addr(), "cassandra.keyspace": "likes_" + name, "cassandra.replication": 1,
		"kafka.timeout": "10s", "cassandra.timeout": "10s", // the servers share two cores with other tests
	}
	cfg, err := config.Load("", settings)
	require.NoError(t, err)
	keyspace, err := cfg.CassandraStore()
	require.NoError(t, err)
	_, err = cassandra.SchemaUp(t.Context(), keyspace)
	require.NoError(t, err)
	conformWithTextIDs(t, "4", settings, longtest.Pick(true, false))
}
