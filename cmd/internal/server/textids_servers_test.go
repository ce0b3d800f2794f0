package server

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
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
	conformWithTextIDs(t, "4", realBackends(t, 4), longtest.Pick(true, false))
}
