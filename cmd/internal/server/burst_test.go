package server

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
)

// behindProxy makes a database on a server. It returns its direct address, and the settings that reach it through a proxy.
func behindProxy(t *testing.T, server *containers.Postgres) (proxy *containers.Proxy, dsn string, settings map[string]any) {
	t.Helper()
	proxy = containers.NewProxy(t, server.Addr())
	dsn = server.MigratedDatabase(t, "text_ids", postgres.SchemaUp)
	return proxy, dsn, map[string]any{"postgres.dsn": strings.Replace(dsn, server.Addr(), proxy.Addr(), 1), "stop_delay": "0s"}
}

func connectTo(t *testing.T, dsn string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(t.Context())) })
	return conn
}

// repeat makes some users repeat a request, until the returned function is called.
func repeat(c caller, users int, request func(c caller, n int)) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var all sync.WaitGroup
	for user := range users {
		all.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				request(c.as(fmt.Sprint("user", user)), n)
			}
		})
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// fromEach makes some users send a request at once, and returns their answers.
func fromEach(c caller, users int, request func(caller) string) []string {
	answers := make([]string, users)
	var all sync.WaitGroup
	for user := range users {
		all.Go(func() { answers[user] = request(c.as(fmt.Sprint("user", user))) })
	}
	all.Wait()
	return answers
}

func TestLanesFollowTheDatabaseAndGiveWayToReads(t *testing.T) {
	for _, tier := range []string{"1", "2", "3"} {
		t.Run(tier, func(t *testing.T) {
			t.Parallel()
			proxy, _, settings := behindProxy(t, containers.SharedPostgres(t))
			s := serveText(t, tier, settings)[0]
			requireLanesToFollow(caller{t, s, "ann"}, s, proxy)
		})
	}
}

func TestAnAggregatorGivesWayToTheReadsOfAnotherProcess(t *testing.T) {
	t.Parallel()
	settings := realBackends(t, 3)
	proxy, _, database := behindProxy(t, containers.SharedPostgres(t))
	maps.Copy(settings, database)
	secret := fleet.Secret(strings.Repeat("s", datadir.SecretSize))

	settings["roles"], settings["data"] = "aggregator", secret.NewFolder(t)
	aggregator := serveText(t, "3", settings)[0]
	settings["roles"], settings["data"] = "api", secret.NewFolder(t)
	requireLanesToFollow(caller{t, serveText(t, "3", settings)[0], "ann"}, aggregator, proxy)
}

// requireLanesToFollow changes a database's speed and the reads of a caller, and watches the lanes of the server that commits.
func requireLanesToFollow(c caller, writer *Server, database *containers.Proxy) {
	c.t.Helper()
	await := func(wide bool, why string) {
		c.t.Helper()
		reached := func() bool { return wide == (writer.assembly().Tier.Lanes() > batch.FewestLanes) }
		require.Eventually(c.t, reached, time.Minute, 10*time.Millisecond, why)
	}
	stopLikes := repeat(c, 2, func(c caller, n int) { c.call([]string{"POST", "DELETE"}[n%2], "/v1/like", post("a")) })
	defer stopLikes()

	database.Latency(c.t, 120*time.Millisecond)
	await(true, "the database is slow")

	stopReads := repeat(c, 24, func(c caller, _ int) { c.call("GET", "/v1/likers?item_type=post&item_id=a", "") })
	await(false, "reads pile up")
	stopReads()
	await(true, "the reads have ended")

	database.Clear(c.t)
	await(false, "the database is fast")
}

func TestNoRequestFailsIfTheDatabaseHasNoFurtherConnection(t *testing.T) {
	t.Parallel()
	const users, each = 48, 4
	proxy, _, settings := behindProxy(t, containers.StartHostPostgres(t, "max_connections=5", "superuser_reserved_connections=0"))
	c := caller{t, serveText(t, "1", settings)[0], "ann"}
	proxy.Latency(t, 20*time.Millisecond)

	database, _ := c.s.assembly().Stores.All.(*postgres.Store)
	var refused atomic.Bool
	var items int // connections open at a pace, so the likes go on until one is refused
	for deadline := time.Now().Add(time.Minute); items < each || !refused.Load() && time.Now().Before(deadline); items++ {
		item := items
		answers := fromEach(c, users, func(c caller) string {
			defer func() { refused.CompareAndSwap(false, database.LacksConnections()) }()
			return c.call("POST", "/v1/like", post(fmt.Sprint(item))) + c.call("GET", "/v1/likers?item_type=post&item_id=0", "")
		})
		for _, answer := range answers {
			require.Regexp(t, `(?s)^200 .*200 \{`, answer)
		}
	}
	require.True(t, refused.Load(), "the server has refused a connection")

	for item := range items {
		require.Contains(t, c.call("GET", fmt.Sprint("/v1/count?item_type=post&item_id=", item), ""), fmt.Sprint(`"likes":`, users))
	}
}

func TestAStopWithAFullQueueAnswersEveryWrite(t *testing.T) {
	t.Parallel()
	const writes = 200
	proxy, dsn, settings := behindProxy(t, containers.SharedPostgres(t))
	settings["http.max_in_flight"], settings["stop_timeout"] = 4, "10s"
	answers := make(chan string, writes)

	t.Run("the server stops with this test", func(running *testing.T) {
		c := caller{t, serveText(running, "1", settings)[0], "ann"}
		proxy.Latency(t, 100*time.Millisecond)
		for user := range writes {
			go func() { answers <- c.as(fmt.Sprint("user", user)).call("POST", "/v1/like", post("a")) }()
		}
		arrived := func() bool { return c.s.host.Serving().API.Waiting()+len(answers) >= writes-1 }
		require.Eventually(running, arrived, time.Minute, time.Millisecond)
	})

	var accepted, stored int
	for range writes {
		answer := <-answers
		if strings.HasPrefix(answer, "200 ") {
			accepted++
		} else {
			require.Regexp(t, `^503 .*is stopping; nothing was applied`, answer)
		}
	}
	require.NoError(t, connectTo(t, dsn).QueryRow(t.Context(), "select count(*) from edges").Scan(&stored))
	require.Equal(t, accepted, stored)
	require.Positive(t, accepted)
	require.Less(t, accepted, writes)
}

func TestOnlyLikesThatCanSucceedWaitInABurst(t *testing.T) {
	t.Parallel()
	const likesWaiting = 40
	_, dsn, settings := behindProxy(t, containers.SharedPostgres(t))
	settings["http.max_in_flight"], settings["erase.api"] = 4, true
	settings["limits.enabled"], settings["limits.like"] = true, []map[string]any{{"limit": 1, "window": "1h"}}
	ann := caller{t, serveText(t, "1", settings)[0], "ann"}
	ann.write("POST", "/v1/like", post("a"))

	database := connectTo(t, dsn)
	_, err := database.Exec(t.Context(), `
		create table slow as select 1 as seconds;
		create function delay() returns trigger language plpgsql as 'begin perform pg_sleep(seconds) from slow; return null; end';
		create trigger delay after insert on edges execute function delay()`)
	require.NoError(t, err)
	var burst sync.WaitGroup
	defer burst.Wait()
	burst.Go(func() {
		fromEach(ann, likesWaiting+5, func(c caller) string { return c.call("POST", "/v1/like", post("a")) })
	})
	waiting := ann.s.host.Serving().API.Waiting
	require.Eventually(t, func() bool { return waiting() >= likesWaiting }, time.Minute, time.Millisecond)

	require.Contains(t, ann.call("POST", "/v1/like", post("b")), "429 {")
	require.Contains(t, ann.as("bob").call("POST", "/v1/like", `{"item_type":"unknown","item_id":"a"}`), "400 {")
	require.Contains(t, ann.as("backend").call("PUT", "/v1/items", post("b", `"owner_id":"ann","visibility":"private"`)), "200 {")
	require.Regexp(t, `^20. \{`, ann.as("backend").call("DELETE", "/v1/users/cy", ""))
	require.Greater(t, waiting(), likesWaiting/2, "the burst goes on")

	_, err = database.Exec(t.Context(), "update slow set seconds = 0")
	require.NoError(t, err)
}

func TestLikesThatWaitForALockedTableGoToTheSpool(t *testing.T) {
	t.Parallel()
	const users = 100
	_, dsn, settings := behindProxy(t, containers.SharedPostgres(t))
	settings["http.max_in_flight"], settings["http.max_wait"] = 64, "1s"
	settings["http.request_timeout"], settings["http.min_version_wait"] = "5s", "1s"
	c := caller{t, serveText(t, "2", settings)[0], "ann"}
	c.write("POST", "/v1/like", post("a"))

	holder := connectTo(t, dsn)
	_, err := holder.Exec(t.Context(), "begin; lock table edges")
	require.NoError(t, err)
	for _, answer := range fromEach(c, users, func(c caller) string { return c.call("POST", "/v1/like", post("a")) }) {
		require.Contains(t, answer, "202 {")
	}

	_, err = holder.Exec(t.Context(), "commit")
	require.NoError(t, err)
	c.until(fmt.Sprint(`"likes":`, 1+users), "GET", "/v1/count?item_type=post&item_id=a", "")
}
