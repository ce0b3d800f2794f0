package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

// TestWalkWithLosses walks on a real Postgres that loses commits, while Redis keeps what it has cached of them.
func TestWalkWithLosses(t *testing.T) {
	t.Parallel()
	for _, tier := range longtest.Pick([]int{2}, []int{2, 3}) {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			t.Parallel()
			s := newService(t, tier)
			on := s.useServers()
			losses := []step{on.failOver, on.restoreBaseBackup}
			others := slices.DeleteFunc(commonSteps(), func(s step) bool { return nameOf(s) == "collectIDs" }) // it edits a SQLite file
			takeWalk(s, 1, longtest.Pick(losses, slices.Concat(others, losses, losses, []step{on.restoreDump})))
		})
	}
}

// servers are the real servers of a service.
type servers struct {
	postgres *containers.Postgres
	redis    *containers.Redis
	cache    *redis.Client
}

func (s *service) useServers() *servers {
	on, config := s.newRedis()
	on.postgres = containers.StartPostgres(s.t)
	config = strings.Replace(config, "embedded: true", fmt.Sprintf("postgres: {dsn: %q}", on.postgres.DSN("postgres")), 1)
	if s.tier >= 3 {
		config = strings.Replace(config, "kafka: {", fmt.Sprintf("kafka: {addrs: [%q], replication: 1, min_isr: 1, ", containers.StartKafka(s.t).Addr()), 1)
	}
	s.writeFile("walk.yaml", config)
	s.external = true
	s.run("schema", "up")
	return on
}

// newRedis starts a Redis, and returns a configuration that names it.
func (s *service) newRedis() (on *servers, config string) {
	on = &servers{redis: containers.StartRedis(s.t)}
	on.cache = redis.NewClient(&redis.Options{Addr: on.redis.Addr()})
	s.t.Cleanup(func() { require.NoError(s.t, on.cache.Close()) })
	return on, strings.Replace(walkConfig, "redis: {", fmt.Sprintf("redis: {addrs: [%q], ", on.redis.Addr()), 1)
}

// shell runs a script in the container of Postgres.
func (on *servers) shell(t *testing.T, script string) {
	_, err := on.postgres.Exec(t.Context(), "bash", "-ec", "export PGUSER=postgres; "+script)
	require.NoError(t, err)
}

func bodyOf(e edge) string {
	return fmt.Sprintf(`{"item_type":"post","item_id":%q,"user_id":%q,"counter":%q}`, e.item, e.user, e.counter)
}

// requireOwn reads a user's like alone and in a page, which come from different caches.
func (s *service) requireOwn(e edge, liked bool) {
	for _, others := range []string{"", ",p1,p2,p3,p4,p5"} {
		s.until(fmt.Sprintf("%q:%t", e.item, liked), "GET", "/v1/has_liked?item_type=post&user_id="+e.user+"&item_ids="+e.item+others, "")
	}
}

// likeAndCache makes a like, and reads it until Redis has the edge, its user's set and a count. It removes their expiry,
// which is only seconds away after a start.
func (s *service) likeAndCache(cache *redis.Client, e edge) {
	s.until(`{"status":"`, "POST", "/v1/like", bodyOf(e))
	user, item := strings.TrimSpace(s.run("key", "--user", e.user)), strings.TrimSpace(s.run("key", "--item", e.item))
	require.Eventually(s.t, func() bool {
		s.until(`{"status":"`, "POST", "/v1/like", bodyOf(e))
		s.requireOwn(e, true)
		s.until("200 OK", "GET", countOf(e.item), "")
		for _, pattern := range []string{"*e:*:" + item + ":" + user, "*u:" + user, "*[ci]:*" + item} {
			keys := cache.Keys(s.t.Context(), pattern).Val()
			if len(keys) == 0 {
				return false
			}
			for _, key := range keys {
				require.NoError(s.t, cache.Persist(s.t.Context(), key).Err())
			}
		}
		return true
	}, time.Minute, 100*time.Millisecond)
}

// awaitTimeline waits until the feed has recorded the database's history. Until then, a restart expires its cursors again.
func (on *servers) awaitTimeline(t *testing.T) {
	const recorded = "select convert_from(data, 'utf8')::json ->> 'State' = history::text from change_jobs j, likectl_meta where j.id = 4"
	require.Eventually(t, func() bool {
		out, err := on.postgres.Exec(t.Context(), "psql", "-U", "postgres", "-Atc", recorded)
		return err == nil && out == "t\n"
	}, time.Minute, 200*time.Millisecond)
}

// lose takes a backup, makes a like that is cached and in the feed, and goes back. From tier 3 on, the log has the like.
func (on *servers) lose(w *walk, e edge, backUp func() (goBack func())) {
	w.start()
	w.checkChanges()
	goBack := backUp()
	w.likeAndCache(on.cache, e)
	w.model.write(e, true)
	w.checkExport()
	w.checkChanges()
	goBack()
	w.model.write(e, w.tier >= 3)
	w.checkCounts()
	w.requireOwn(e, w.tier >= 3)
	on.awaitTimeline(w.t)
	w.reload()
	w.until(`{"status":"`, "POST", "/v1/like", bodyOf(e))
	w.model.write(e, true)
}

// failOver loses a like and its text ids under a running server.
func (on *servers) failOver(w *walk) {
	w.items = append(w.items, w.name("/item"))
	on.lose(w, edge{w.name("newcomer"), w.items[len(w.items)-1], "likes"}, func() func() {
		backup := on.postgres.BackUp(w.t)
		return func() { backup.FailOver(w.t) }
	})
}

// knownEdge returns an edge that is not set, and whose text ids are stored.
func (w *walk) knownEdge() edge {
	w.start()
	e := edge{w.name("regular"), w.pick(w.items...), "saves"}
	w.until(`{"status":"`, "POST", "/v1/like", bodyOf(e))
	w.model.write(e, true)
	return edge{e.user, e.item, "likes"}
}

func (on *servers) restoreBaseBackup(w *walk) {
	on.lose(w, w.knownEdge(), func() func() {
		backup := on.postgres.BackUp(w.t)
		return func() {
			w.stop(os.Interrupt)
			backup.Restore(w.t)
		}
	})
}

// restoreDump restores into the same database of a server that keeps running.
func (on *servers) restoreDump(w *walk) {
	on.lose(w, w.knownEdge(), func() func() {
		on.shell(w.t, "pg_dump -f /tmp/dump")
		return func() {
			w.stop(os.Interrupt)
			on.shell(w.t, "psql -c 'drop schema public cascade; create schema public'; psql -v ON_ERROR_STOP=1 -f /tmp/dump")
		}
	})
}
