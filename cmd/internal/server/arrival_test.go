package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

var withVotes = map[string]any{"counters": map[string]any{
	"up":   map[string]any{"id": 10, "kind": "set", "group": "vote"},
	"down": map[string]any{"id": 11, "kind": "set", "group": "vote"},
}}

// laterClick is a gap after which the order of two clicks is certain.
const laterClick = 400 * time.Millisecond

func TestALikeThatWaitsDoesNotUndoALaterUnlikeOnAnotherInstance(t *testing.T) {
	t.Setenv("LIKECTL_SECRET", strings.Repeat("01", auth.SecretSize))
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "text_ids", postgres.SchemaUp)
	busy := caller{t, serveText(t, "1", map[string]any{"postgres.dsn": dsn, "http.max_in_flight": 4})[0], "ann"}
	idle := caller{t, serveText(t, "1", map[string]any{"postgres.dsn": dsn})[0], "ann"}
	busy.as("bob").write("POST", "/v1/like", post("other"))

	// Bob's click takes the only place, for as long as his edge is locked.
	holder := connectTo(t, dsn)
	_, err := holder.Exec(t.Context(), "begin; select from edges for update")
	require.NoError(t, err)
	answers := make(chan string, 2)
	go func() { answers <- busy.as("bob").call("DELETE", "/v1/like", post("other")) }()
	require.Eventually(t, func() (blocks bool) {
		return holder.QueryRow(t.Context(), "select exists (select from pg_locks where pg_backend_pid() = any(pg_blocking_pids(pid)))").Scan(&blocks) == nil && blocks
	}, time.Minute, time.Millisecond)
	go func() { answers <- busy.call("POST", "/v1/like", post("a")) }()
	require.Eventually(t, func() bool { return busy.s.host.Serving().API.Waiting() == 1 }, time.Minute, time.Millisecond)

	<-time.After(laterClick)
	idle.write("DELETE", "/v1/like", post("a"))
	_, err = holder.Exec(t.Context(), "commit")
	require.NoError(t, err)

	require.Contains(t, <-answers+<-answers, `200 {"status":"superseded","count":0,"count_formatted":"0","user_liked":false,"changed":false}`)
	require.Contains(t, idle.call("GET", "/v1/count?item_type=post&item_id=a", ""), `"likes":0`)
}

func TestAVoteThatHasWaitedLosesAtEveryTier(t *testing.T) {
	for _, setup := range setups {
		t.Run(setup, func(t *testing.T) {
			t.Parallel()
			ann := writers{caller{t, serveText(t, setup, withVotes)[0], "ann"}}
			arrived := time.Now()
			<-time.After(laterClick)
			ann.write("POST", "/v1/like", post("a", `"counter":"down"`))

			up := likes.Edge{Counter: likes.ConfiguredCounter(10, false), Item: ann.item("a"), User: ann.userID("ann")}
			result := ann.s.assembly().Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: up, Arrived: arrived}})[0]
			require.NoError(t, result.Err)
			require.Equal(t, likes.Superseded, result.Outcome)
			require.Zero(t, result.Count.N)

			ann.requireOnly("down", "ann", "a")
			ann.until(`{"up":0,"down":1}`, "GET", "/v1/count?item_type=post&item_id=a&counter_types=up,down", "")
			require.Contains(t, ann.call("GET", "/v1/reactions?item_type=post&item_ids=a&counter_types=up,down", ""), `"post:a":["down"]`)
		})
	}
}

func TestASlowStoreGetsNoMoreWritesThanItCanFinish(t *testing.T) {
	t.Parallel()
	const users = 500
	_, dsn, settings := behindProxy(t, containers.SharedPostgres(t))
	settings["http.request_timeout"], settings["http.max_wait"], settings["http.min_version_wait"] = "5s", "1s", "1s"
	c := caller{t, serveText(t, "1", settings)[0], "ann"}
	_, err := connectTo(t, dsn).Exec(t.Context(), `
		create function delay() returns trigger language plpgsql as 'begin perform pg_advisory_xact_lock(1), pg_sleep(0.016); return null; end';
		create trigger delay after insert on edges for each row execute function delay()`)
	require.NoError(t, err)

	for _, answer := range fromEach(c, users, func(c caller) string { return c.call("POST", "/v1/like", post("a")) }) {
		require.Contains(t, answer, "200 {")
	}
	require.Contains(t, c.call("GET", "/v1/count?item_type=post&item_id=a", ""), fmt.Sprint(`"likes":`, users))
}
