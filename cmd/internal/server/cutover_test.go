package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/migrate"
)

func TestAnItemStaysPrivateThroughACutoverAndARollback(t *testing.T) {
	s := serveText(t, "1", map[string]any{"visibility.cache": "1m"})[0]
	do := func(q migrate.Request) {
		q.Execute = true
		_, err := s.host.Migrate(t.Context(), q)
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			status, err := s.host.Migrate(t.Context(), migrate.Request{Action: migrate.ActionStatus})
			return err == nil && status.Arrived()
		}, 2*time.Minute, 20*time.Millisecond)
	}
	backend := caller{t, s, "backend"}
	const count = "/v1/count?item_type=post&item_id=a"
	backend.as("bob").write("POST", "/v1/like", `{"item_type":"post","item_id":"a"}`)
	do(migrate.Request{Action: migrate.ActionStart, To: 2})
	require.Contains(t, backend.as("bob").call("GET", count, ""), "200 {")
	require.Contains(t, backend.call("POST", "/v1/items:batch", `{"ops":[{"item_type":"post","item_id":"a","owner_id":"ann","visibility":"private"}]}`), "200 {")
	for _, q := range []migrate.Request{{Action: migrate.ActionCutover}, {Action: migrate.ActionRollback}} {
		do(q)
		require.Contains(t, backend.as("bob").call("GET", count, ""), "404 {", q.Action)
	}
}
