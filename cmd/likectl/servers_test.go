package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/erase"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/logtest"
)

// onPostgres returns a stopped service with a database of its own, and its configuration. With a broker, it is at tier 3.
func onPostgres(t *testing.T, broker, dsn, settings string) (s *service, file string) {
	tier := 1
	if broker != "" {
		tier = 3
	}
	s, file = newService(t, tier), fmt.Sprintf("tier: %d\npostgres: {dsn: %q}\n%s\n", tier, dsn, settings)
	if tier == 3 {
		file += fmt.Sprintf("redis: {addrs: [%q]}\nkafka: {addrs: [%q], topic: narrow-%d, dead_letter_topic: narrow-dead-%[3]d, partitions: 2, "+
			"replication: 1, min_isr: 1, timeout: 30s, retention: 30d}\n", containers.StartRedis(t).Addr(), broker, time.Now().UnixNano())
	}
	s.writeFile("walk.yaml", file)
	s.run("schema", "up")
	return s, file
}

func (s *service) like(user, item string) {
	s.until(`{"status":"`, "POST", "/v1/like", bodyOf(edge{user, item, "likes"}))
}

func (s *service) awaitLikes(item string, n int) {
	s.t.Helper()
	s.until(fmt.Sprintf(`"likes":%d,`, n), "GET", "/v1/count?item_type=post&counter_types=likes,views&item_id="+item, "")
}

// fails runs a command that must exit with a code, and returns its output.
func (s *service) fails(code int, args ...string) string {
	s.t.Helper()
	_, err := s.beginDirect(args...)()
	require.ErrorContains(s.t, err, fmt.Sprint("exit status ", code))
	return err.Error()
}

func (s *service) awaitLog(log *logtest.Buffer, text string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool { return strings.Contains(log.String(), text) }, time.Minute, 20*time.Millisecond, text)
}

func TestOnKafka(t *testing.T) {
	t.Parallel()
	server := containers.StartKafka(t)
	broker := server.Addr()
	for name, test := range map[string]func(*testing.T, string){
		"a restore to before more partitions":          restoreBeforeMorePartitions,
		"a restore that loses text ids":                restoreLosesTextIDs,
		"the date of a receipt":                        receiptCoversSegments,
		"a start with a target while Postgres is down": blindStartNeedsRules,
		"the staging recipe":                           stagingRecipe,
		"two stores on one topic":                      twoStoresOnOneTopic,
		"a failover that loses a migration":            failoverLosesAMigration,
		"a failover that loses a cutover":              failoverLosesACutover,
		"a lower tier":                                 aLowerTierMissesTheLog,
		"an unsafe topic":                              aCompactedTopicIsRefused,
		"dead letters of another store":                deadLettersOfAnotherStore,
		"the commands of tiers advise":                 adviceLeadsUpTheTiers,
		"views that a move ends":                       aMoveNamesTheViewsThatItEnds,
		"markers and wrong dates in the log":           func(t *testing.T, _ string) { logWithOddRecords(t, server) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, broker)
		})
	}
}

// widen returns the topic in a configuration of [onPostgres], and a configuration with more partitions.
func widen(narrow string) (topic, wide string) {
	_, topic, _ = strings.Cut(narrow, " topic: ")
	topic, _, _ = strings.Cut(topic, ",")
	return topic, strings.NewReplacer("narrow", "wide", "partitions: 2", "partitions: 4").Replace(narrow)
}

func restoreBeforeMorePartitions(t *testing.T, broker string) {
	pg := containers.StartPostgres(t)
	s, narrow := onPostgres(t, broker, pg.DSN("postgres"), "")
	topic, wide := widen(narrow)
	s.start()
	s.like("1", "1")
	s.awaitLikes("1", 1)
	s.stop(os.Interrupt)
	backup := pg.BackUp(t)
	s.start()
	s.like("2", "1")
	s.until(`{"status":"`, "POST", "/v1/view", `{"item_type":"post","item_id":"1"}`)
	s.migrateTo(wide, "run")
	s.like("3", "1")
	s.stop(os.Interrupt)
	backup.Restore(t)

	require.Contains(t, s.fails(4, "reconcile", "--from-log", "--dry-run"), "--closed-topic "+topic)
	s.writeFile("walk.yaml", wide)
	require.Contains(t, s.fails(2, "reconcile", "--from-log"), "--closed-topic "+topic)
	s.fails(2, "reconcile", "--from-log", "--closed-topic", "mistyped")
	require.Contains(t, s.fails(4, "reconcile", "--from-log", "--closed-topic", topic, "--dry-run"), "2 differences")
	s.fails(2, "reconcile", "--from-log")

	s.restartWith(narrow) // by mistake
	s.like("4", "1")
	s.awaitLikes("1", 3)
	s.run("export") // waits for the log
	require.Contains(t, s.fails(4, "reconcile", "--from-log"), "later likes are in topic wide-")
	s.restartWith(narrow, "--roles", "api")
	s.like("5", "1")
	s.writeFile("walk.yaml", wide)
	require.Contains(t, s.fails(2, "reconcile", "--from-log", "--closed-topic", topic), "stop all instances")
	require.Contains(t, s.direct("reconcile", "--from-log", "--closed-topic", topic), "bound 1 database")
	s.direct("reconcile", "--from-log", "--closed-topic", topic)
	s.start()
	s.until(`"likes":5,"views":1}`, "GET", "/v1/count?item_type=post&counter_types=likes,views&item_id=1", "")
	require.Contains(t, s.direct("reconcile", "--from-log", "--dry-run"), "all of it is there")
}

func restoreLosesTextIDs(t *testing.T, broker string) {
	pg := containers.StartPostgres(t)
	s, _ := onPostgres(t, broker, pg.DSN("postgres"), "ids: {users: text, items: text}")
	s.start()
	s.like("ann", "old")
	s.stop(os.Interrupt)
	backup := pg.BackUp(t)
	s.start()
	s.like("ann", "new")
	s.like("bob", "old")
	s.stop(os.Interrupt)
	backup.Restore(t)
	s.start()
	s.run("backup", "-o", "backup") // waits for the log

	for _, flag := range []string{"--all", "--from-log", "--admin=http://" + s.admin} {
		require.Regexp(t, "text ids of 2 likes.*--kind items", s.fails(4, "reconcile", "--dry-run", flag))
	}
	report, _ := s.command("doctor").Output() // other checks may fail on test servers
	require.Contains(t, string(report), "WARN  text ids: lost for 2 of 3 likes")

	s.writeFile("items.csv", "item_type,item_id\npost,new\n")
	s.writeFile("users.csv", "user_id,item_type,item_id,action,liked_at\nbob,post,old,unlike,2001-01-01\n")
	s.run("import", "items.csv", "--kind", "items")
	s.run("import", "users.csv")
	require.Equal(t, 3, strings.Count(s.run("export"), ",post,"))
	s.awaitLikes("new", 1)
	s.run("reconcile", "--dry-run")
}

func TestRestored_WebhooksGetAGap(t *testing.T) {
	t.Parallel()
	messages := new(logtest.Buffer)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(messages, r.Body) }))
	defer receiver.Close()
	pg := containers.StartPostgres(t)
	s, _ := onPostgres(t, "", pg.DSN("postgres"), fmt.Sprintf("changes: {enabled: true, webhooks: [{url: %q, secret_file: hook}]}", receiver.URL))
	s.writeFile("hook", "whsec_"+strings.Repeat("a", 32))
	deliver := func(user string) {
		s.start()
		s.like(user, "1")
		s.awaitLog(messages, `"user_id":"`+user)
		s.stop(os.Interrupt)
	}
	deliver("1")
	backup := pg.BackUp(t)
	deliver("2")
	require.NotContains(t, messages.String(), `"gap":true`)
	backup.Restore(t)
	deliver("3")
	require.Contains(t, messages.String(), `"gap":true`)
}

func receiptCoversSegments(t *testing.T, broker string) {
	s, file := onPostgres(t, broker, containers.SharedPostgres(t).Database(t), "")
	s.start()
	s.like("1", "1")
	s.writeFile("walk.yaml", strings.Replace(file, "30d", "1h", 1)) // the topic keeps its settings
	var r erase.Receipt
	require.NoError(t, json.Unmarshal([]byte(s.must(s.beginDirect("erase", "--user", "1", "--output", "json")())), &r))
	require.Equal(t, 31*24*time.Hour+time.Hour, r.LogExpiresAt.Sub(r.FinishedAt))
	require.Empty(t, r.Remains)
}

func TestRules_ARunningWorkerFollowsThem(t *testing.T) {
	t.Parallel()
	onServers := strings.NewReplacer("embedded: true\n", "")
	s, file := onPostgres(t, "", containers.SharedPostgres(t).Database(t), onServers.Replace(grouped))
	s.start()
	worker := newService(t, 1)
	worker.data, worker.log = s.dir+"/data", new(logtest.Buffer)
	worker.writeFile("walk.yaml", file)
	worker.startWorker()
	s.restartWith(strings.Replace(file, onServers.Replace(grouped), onServers.Replace(scored), 1))
	s.writeFile("both.csv", "user_id,item_type,item_id,counter\n1,post,1,up\n1,post,1,saves\n")
	s.run("import", "both.csv")
	s.awaitLog(worker.log, "differs from the store's rules")
	worker.in(worker.admin, func() { worker.until("200 OK", "GET", "/healthz", "") })
	worker.run("reconcile", "--all")
	require.Equal(t, 2, strings.Count(s.run("export"), "1,post,1"))
}

func blindStartNeedsRules(t *testing.T, broker string) {
	pg := containers.SharedPostgres(t)
	proxy := containers.NewProxy(t, pg.Addr())
	s, target := onPostgres(t, broker, strings.Replace(pg.Database(t), pg.Addr(), proxy.Addr(), 1), "")
	s.tier = 2
	s.restartWith(target + "likers: {service: [likes]}")
	s.migrateTo(target, "run")
	s.tier = 3
	s.stop(os.Interrupt)
	proxy.Down(t)
	s.writeFile("walk.yaml", target)
	s.launch()
	s.awaitLog(s.log, "keep their values")
	s.stop(os.Interrupt)

	// With a new folder, the server learns of the rules only when Postgres is back.
	s.shell("rm data/migration.last.json data/rules.last.json")
	s.launch()
	require.NotContains(t, s.request(t, "GET", firstFans, ""), "200 OK")
	proxy.Up(t)
	s.awaitLog(s.log, "keep their values")
	s.until(`"hidden":true`, "GET", firstFans, "")
}

// launch starts a server, and does not wait for its backends.
func (s *service) launch() {
	s.server = s.command("serve", "--listen", s.api, "--admin-listen", s.admin)
	s.log = new(logtest.Buffer)
	s.server.Stderr = s.log
	require.NoError(s.t, s.server.Start())
	s.until("200 OK", "GET", "/healthz", "")
}

func TestRules_FromSQLiteToPostgres(t *testing.T) {
	t.Parallel()
	s, target := onPostgres(t, "", containers.SharedPostgres(t).Database(t), "items: {types: {post: 1, song: 9}}")
	s.restartWith("embedded: true\nids: {items: text}")
	s.like("1", "a")
	s.like("2", "b")
	s.migrateTo(target, "start")
	s.restartWith(private + "ids: {items: text}")
	s.run("migrate", "run", "--execute")
	require.Contains(t, s.run("erase", "--user", "2"), "an old SQLite file")
	s.restartWith(target)
	s.answers(`"hidden":true`, "GET", firstFans, "")
	s.awaitLikes("a", 1)
}
