package main

import (
	"encoding/json"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

const textIDs = "ids: {users: text, items: text}\nlimits: {enabled: false}\nvisibility: {cache: 20ms}\n"

// original is a running service that has come from tier 1 by a target file.
type original struct {
	*service
	pg               *containers.Postgres
	dsn, old, target string
	exported         string
}

// migrated runs one action of a migration to tier 2 or, with a broker, to tier 3.
func migrated(t *testing.T, broker, action string) *original {
	o := &original{pg: containers.StartPostgres(t)}
	o.dsn = o.pg.DSN("postgres")
	o.service, o.old = onPostgres(t, "", o.dsn, textIDs)
	o.start()
	for _, user := range []string{"ann", "bob", "cy", "di", "ed"} {
		o.like(user, "a")
	}
	if broker == "" {
		o.target = strings.Replace(o.old, "tier: 1", "tier: 2", 1) + redisLine(t)
		o.tier = 2
	} else {
		_, o.target = onPostgres(t, broker, o.dsn, textIDs)
		o.tier = 3
	}
	o.migrateTo(o.target, action)
	o.like("ann", "b")
	o.like("bob", "b")
	o.exported = o.run("export")
	return o
}

func redisLine(t *testing.T) string {
	return "redis: {addrs: ['" + containers.StartRedis(t).Addr() + "']}\n"
}

// dump returns a stopped service on a copy of the database, with the configuration from before the migration.
func (o *original) dump() (staging *service, dsn string) {
	dsn = o.pg.CopyDatabase(o.t, o.dsn)
	staging = newService(o.t, 1)
	staging.writeFile("walk.yaml", strings.Replace(o.old, o.dsn, dsn, 1))
	return staging, dsn
}

// stagingFile returns the target file with another database, Redis and topics.
func (o *original) stagingFile(dsn string) string {
	before, rest, _ := strings.Cut(o.target, "redis: ")
	_, after, _ := strings.Cut(rest, "\n")
	return strings.NewReplacer(o.dsn, dsn, "narrow", "staging").Replace(before + redisLine(o.t) + after)
}

func (o *original) requireUnchanged() {
	o.t.Helper()
	require.Equal(o.t, o.exported, o.run("export"))
	o.awaitLikes("a", 5)
}

// refusesToServe returns the message with which a server exits at once.
func (s *service) refusesToServe() string {
	s.t.Helper()
	// The taken address ends a server that is not refused.
	return s.fails(2, "serve", "--adopt-secret", "--listen", s.takenAddress(), "--admin-listen", s.admin)
}

func (s *service) takenAddress() string {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = taken.Close() })
	return taken.Addr().String()
}

// doctor returns the report on one line. Some checks may fail on test servers.
func (s *service) doctor() string {
	report, _ := s.command("doctor").Output()
	return strings.Join(strings.Fields(string(report)), " ")
}

func TestACopyDoesNotFollowItsOriginalsFile(t *testing.T) {
	t.Parallel()
	o := migrated(t, "", "run")
	staging, copied := o.dump()
	staging.run("retract", "--user", "ann")
	o.requireUnchanged()
	require.NotContains(t, staging.run("export"), "ann")
	require.Contains(t, staging.refusesToServe(), "names another database")
	require.Contains(t, staging.doctor(), "names another database")
	byVariable := staging.program("LIKECTL_POSTGRES_DSN=" + copied)
	refusal := byVariable.Expect(t, 2, "serve", "-c", "walk.yaml", "--adopt-secret", "--listen", staging.takenAddress(), "--admin-listen", staging.admin)
	require.Contains(t, refusal, "names another database", "the variable also overrides the recorded file")

	pooled := containers.StartPgBouncer(t, o.pg.Addr(), 10).Through(t, o.dsn)
	o.tier = 1
	o.restartWith(strings.Replace(o.old, o.dsn, pooled, 1))
	o.awaitLog(o.log, "is served as tier 2")
}

func TestACopyDoesNotJoinItsOriginalsMigration(t *testing.T) {
	t.Parallel()
	o := migrated(t, "", "start")
	staging, _ := o.dump()
	staging.start("--adopt-secret")
	require.Contains(t, staging.log.String(), "names another database")
	staging.stop(os.Interrupt)
	require.Contains(t, staging.fails(2, "schema", "identity", "--new"), "a migration is under way")
}

func TestTheStagingRecipeAtTier2(t *testing.T) {
	t.Parallel()
	stagingRecipe(t, "")
}

// destructiveCommands returns the commands that remove or rewrite likes, and writes their input.
func (s *service) destructiveCommands() []string {
	s.writeFile("users.txt", "cy\n")
	s.writeFile("unlike.csv", "user_id,item_type,item_id,action,liked_at\ned,post,a,unlike,"+time.Now().UTC().Format(time.RFC3339Nano)+"\n")
	all := []string{
		"retract --user ann", "erase --user bob", "purge --users users.txt", "import unlike.csv", "merge-users --from di --into flo",
		"merge-items --from post:a --into post:b", "retract --item post:b", "reconcile --all",
	}
	if s.tier == 3 {
		all = append(all, "reconcile --from-log", "reconcile --from-log --rewind", "dlq replay --dry-run=false")
	}
	return all
}

// stagingRecipe follows docs/backup.md#a-staging-copy.
func stagingRecipe(t *testing.T, broker string) {
	o := migrated(t, broker, "run")
	staging, dsn := o.dump()
	staging.tier = o.tier
	staging.writeFile("walk.yaml", o.stagingFile(dsn))
	staging.run("schema", "identity", "--new")
	staging.start("--adopt-secret")

	require.Contains(t, staging.fails(2, "schema", "identity", "--new"), "a server is running")
	var status struct{ Migration json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(staging.run("migrate", "status", "--output", "json")), &status))
	require.Contains(t, string(status.Migration), `"route"`)
	require.NotContains(t, string(status.Migration), `"file"`)
	staging.like("flo", "a")
	staging.awaitLikes("a", 6)
	o.like("gus", "c")
	o.exported = o.run("export")
	for _, command := range staging.destructiveCommands() {
		staging.must(staging.beginDirect(strings.Fields(command)...)())
	}
	require.NotContains(t, staging.run("export"), ",post,")
	staging.run("migrate", "run", "--to", "1", "--execute")
	staging.direct("key", "collect")
	o.requireUnchanged()
}

func twoStoresOnOneTopic(t *testing.T, broker string) {
	o := migrated(t, broker, "run")
	o.writeFile("walk.yaml", o.target)
	require.NotContains(t, o.doctor(), "records of store")
	o.stop(os.Interrupt)
	onItsTopic := func(s *service, dsn string) {
		s.tier = 3
		s.writeFile("walk.yaml", strings.ReplaceAll(o.stagingFile(dsn), "staging", "narrow"))
	}

	rebuilt := newService(t, 3)
	onItsTopic(rebuilt, o.pg.Database(t))
	rebuilt.run("schema", "up")
	require.Contains(t, rebuilt.refusesToServe(), "records of store")
	require.Contains(t, rebuilt.doctor(), "FAIL kafka topic owner")

	clone, dsn := o.dump()
	onItsTopic(clone, dsn)
	require.Contains(t, clone.direct("schema", "identity", "--new"), "keeps its topic")
	require.Contains(t, clone.refusesToServe(), "records of store")
	require.Contains(t, clone.fails(2, "dlq", "replay", "--dry-run=false"), "records of store")

	rebuilt.run("schema", "identity", "--adopt-topic")
	rebuilt.start("--adopt-secret")
	rebuilt.like("zoe", "z")
	require.NotContains(t, rebuilt.doctor(), "records of store")
	require.Contains(t, o.doctor(), "WARN kafka topic owner")
	o.start() // the store that had the topic first is never shut out
}
