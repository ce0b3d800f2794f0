package server

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service"
	"likectl/pkg/changes"
	"likectl/pkg/config"
	"likectl/pkg/jobs/moderation"
	"likectl/pkg/likes"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

func TestModerationAndNotifications(t *testing.T) {
	for _, setup := range longtest.Pick([]string{"postgres", "4"}, setups) {
		t.Run(setup, func(t *testing.T) { checkModeration(t, setup, map[string]any{}) })
	}
	for tier := 2; tier <= 4; tier++ {
		t.Run(fmt.Sprint("servers", tier), func(t *testing.T) {
			longtest.Only(t, "commands")
			checkModeration(t, fmt.Sprint(tier), realBackends(t, tier))
		})
	}
}

// realBackends returns the settings for an empty service of tier 2, 3 or 4 on real servers.
func realBackends(t *testing.T, tier int) map[string]any {
	name := tiertest.NameOf(t)
	settings := map[string]any{
		"tier": tier, "postgres.dsn": containers.SharedPostgres(t).MigratedDatabase(t, "text_ids", postgres.SchemaUp),
		"redis.addrs":   containers.StartRedis(t).Addr(),
		"kafka.timeout": "10s", "cassandra.timeout": "10s", // the servers share two cores with other tests
	}
	if tier >= 3 {
		maps.Copy(settings, map[string]any{
			"kafka.addrs": containers.SharedKafka(t).Addr(), "kafka.topic": "likes-" + name, "kafka.dead_letter_topic": "dead-" + name,
			"kafka.replication": 1, "kafka.min_isr": 1,
		})
	}
	if tier == 4 {
		maps.Copy(settings, map[string]any{"cassandra.addrs": containers.SharedCassandra(t).Addr(), "cassandra.keyspace": "likes_" + name, "cassandra.replication": 1})
		cfg, err := config.Load("", settings)
		require.NoError(t, err)
		keyspace, err := cfg.CassandraStore()
		require.NoError(t, err)
		_, err = cassandra.SchemaUp(t.Context(), keyspace)
		require.NoError(t, err)
	}
	return settings
}

func summary(c changes.Change) string {
	line := fmt.Sprint(*c.UserID, " ", c.Action, " ", c.Counter)
	if *c.First {
		line += " first"
	}
	if c.Retracted {
		line += " retracted"
	}
	return line
}

// startReceiver returns the settings of a webhook that needs a header, and a function that lists what it has received.
func startReceiver(t *testing.T) (map[string]any, func() []string) {
	var mu sync.Mutex
	var got []changes.Change
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var message struct{ Data changes.Page }
		if r.Header.Get("Authorization") != "Bearer a:b" || json.NewDecoder(r.Body).Decode(&message) != nil {
			w.WriteHeader(http.StatusUnauthorized)
		}
		mu.Lock()
		defer mu.Unlock()
		got = append(got, message.Data.Changes...)
	}))
	t.Cleanup(receiver.Close)
	hook := map[string]any{"url": receiver.URL, "counters": []any{"likes"}, "causes": []any{"request", "merge"}}
	for key, text := range map[string]string{"secret_file": "whsec_" + strings.Repeat("a", 32), "headers_file": "authorization: Bearer a:b\n"} {
		file := filepath.Join(t.TempDir(), key)
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		hook[key] = file
	}
	return hook, func() []string { mu.Lock(); defer mu.Unlock(); return tables.Map(got, summary) }
}

func checkModeration(t *testing.T, setup string, settings map[string]any) {
	hook, received := startReceiver(t)
	maps.Copy(settings, map[string]any{
		"changes.enabled": true, "changes.webhooks": []any{hook}, "items.refuse_own": []string{"likes", "up"},
		"counters": map[string]any{"up": map[string]any{"id": 10, "kind": "set", "group": "vote"}, "down": map[string]any{"id": 11, "kind": "set", "group": "vote"}},
	})
	servers, ctx := serveText(t, setup, settings), t.Context()
	home, far := caller{t, servers[0], "backend"}, caller{t, servers[len(servers)-1], "backend"}
	admin, err := service.AdminClient(home.s.cfg, "http://"+home.s.AdminAddr())
	require.NoError(t, err)
	defer admin.Close()
	feedHas := func(filter string, want ...string) {
		t.Helper()
		for _, c := range []caller{home, far} {
			require.EventuallyWithT(t, func(t *assert.CollectT) {
				var page changes.Page
				require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(c.call("GET", "/v1/changes?"+filter, ""), "200")), &page))
				require.ElementsMatch(t, want, tables.Map(page.Changes, summary))
			}, time.Minute, 50*time.Millisecond)
		}
	}
	retract := func(r moderation.Retraction, users ...string) int64 {
		var total atomic.Int64
		require.NoError(t, admin.Barrier(ctx))
		require.NoError(t, moderation.RetractAll(ctx, admin, users, r, func(_ int, step moderation.Retracted) {
			for _, n := range step.Counters {
				total.Add(n)
			}
		}))
		return total.Load()
	}

	home.write("PUT", "/v1/items", post("p", `"owner_id":"ann"`))
	require.Regexp(t, `^403 .*own items`, home.as("ann").call("POST", "/v1/like", post("p")))
	require.Regexp(t, `^403 .*own items`, home.call("POST", "/v1/like", post("p", `"user_id":"ann","counter":"up"`)))
	require.Contains(t, home.call("POST", "/v1/likes:batch", `{"ops":[`+post("p", `"user_id":"ann","action":"like"`)+`]}`), "own items")
	home.as("ann").write("DELETE", "/v1/like", post("p"))
	home.as("ann").write("POST", "/v1/save", post("p"))
	for range 2 { // he has never liked it, so his like is still the first
		far.as("bob").write("DELETE", "/v1/like", post("p"))
		require.NoError(t, admin.Barrier(ctx))
	}
	far.as("bot").write("DELETE", "/v1/like", post("p", `"counter":"down"`))
	require.NoError(t, admin.Barrier(ctx))
	far.as("bob").write("POST", "/v1/like", post("p"))
	far.as("bot").write("POST", "/v1/like", post("p"))
	far.as("bot").write("POST", "/v1/like", post("p", `"counter":"down"`))
	feedHas("counter=likes", "bob like likes first", "bot like likes first")
	feedHas("counter=vote,saves&cause=request", "ann like saves first", "bot like down first")
	for _, bad := range []string{"counter=views", "counter=", "counter=likes,", "cause=typo"} {
		require.Contains(t, home.call("GET", "/v1/changes?"+bad, ""), "400 {")
	}

	require.NoError(t, admin.Barrier(ctx))
	item, err := admin.LookUpItem(ctx, moderation.Query{ID: "post:p", Limit: 3})
	require.NoError(t, err)
	require.Equal(t, []any{new("ann"), "public", int64(2), new(true)}, []any{item.OwnerID, item.Visibility, item.Counters[0].Count, item.CountsEqualEdges})
	require.Equal(t, []string{"bot down", "bot likes", "bob likes"}, tables.Map(item.Recent, func(r moderation.Reaction) string { return r.UserID + " " + r.Counter }))
	for name, want := range map[string][2]int64{"ann": {0, 2}, "bot": {1, 0}, "typo": {}} {
		user, err := admin.LookUpUser(ctx, moderation.Query{ID: name, Limit: 3})
		require.NoError(t, err)
		require.Equal(t, []any{want, new(true)}, []any{[2]int64{*user.Counters[0].Given, user.Counters[0].Received}, user.CountsEqualEdges}, name)
	}

	const page = "/v1/reactions?item_type=post&item_ids=p&counter_types=likes,down"
	far.as("bot").until(`["likes","down"]`, "GET", page, "") // fills the caches
	require.EqualValues(t, 2, retract(moderation.Retraction{DryRun: true}, "bot"))
	require.EqualValues(t, 2, retract(moderation.Retraction{}, "bot", "typo"))
	requireNoName(home, "typo")
	feedHas("cause=import", "bot unlike likes retracted", "bot unlike down retracted")
	far.as("bot").until(`{"likes":1,"down":0}},"mine":{"post:p":[]}`, "GET", page, "")
	require.Contains(t, far.as("bot").call("POST", "/v1/like", post("p")), `"status":"liked"`)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		require.ElementsMatch(t, []string{"bob like likes first", "bot like likes first", "bot like likes"}, received())
	}, time.Minute, 50*time.Millisecond)

	// Only a user's first vote is first, and an unlike of a like is not forgotten.
	for _, click := range [][2]string{{"DELETE", "up"}, {"POST", "up"}, {"DELETE", "up"}, {"DELETE", "up"}, {"POST", "up"}} {
		far.as("bot").write(click[0], "/v1/like", post("p", `"counter":"`+click[1]+`"`))
		require.NoError(t, admin.Barrier(ctx))
	}
	feedHas("counter=up&cause=request", "bot like up", "bot unlike up", "bot like up")

	// More than one step, with another counter after the long one.
	ops := []string{post("p", `"user_id":"flood","action":"like","counter":"up"`)}
	for i := range likes.MaxRead + 1 {
		ops = append(ops, post(fmt.Sprint("many", i), `"user_id":"flood","action":"like"`))
	}
	require.NotContains(t, home.call("POST", "/v1/likes:batch", `{"ops":[`+strings.Join(ops, ",")+`]}`), "error")
	require.EqualValues(t, len(ops), retract(moderation.Retraction{DryRun: true}, "flood"))
	require.EqualValues(t, len(ops), retract(moderation.Retraction{}, "flood"))
	require.Zero(t, retract(moderation.Retraction{}, "flood"))
}
