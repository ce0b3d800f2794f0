package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	driver "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/erase"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

func TestAnAuthorizerIsRemovedAsAdvised(t *testing.T) {
	s := startWith(t, "embedded: true")
	s.startWithoutFile("LIKECTL_VISIBILITY_AUTHORIZER_URL=http://" + s.admin)
	require.Contains(t, s.refusal("embedded: true"), "url: YOUR-URL")

	s.restartWith("embedded: true\nvisibility: {authorizer: {url: ''}}")
	s.startWithoutFile()
	s.answers("200 OK", "POST", "/v1/like", firstLike)
}

func TestAnExportWithoutTheFileNamesAnAddedItemType(t *testing.T) {
	s := startWith(t, "embedded: true\nitems: {types: {post: 1, song: 9}}")
	s.answers("200 OK", "POST", "/v1/like", strings.Replace(firstLike, "post", "song", 1))
	s.stop(os.Interrupt)
	require.Contains(t, s.bare("export"), "song")
}

func TestAFullLogPipeDoesNotHangReadiness(t *testing.T) {
	t.Parallel()
	pg := containers.StartPostgres(t)
	s, _ := onPostgres(t, "", pg.DSN("postgres"), "")
	unread, pipe, err := os.Pipe()
	require.NoError(t, err)
	defer func() { require.NoError(t, errors.Join(unread.Close(), pipe.Close())) }()
	s.server = s.command("serve", "--listen", s.api, "--admin-listen", s.admin)
	s.server.Stderr = pipe
	require.NoError(t, s.server.Start())
	s.until(`"mode":1,`, "GET", "/readyz", "")

	go func() { _, _ = pipe.Write(make([]byte, 1<<20)) }() // it ends when the pipe is closed
	pg.Kill(t)
	s.until("503 ", "GET", "/readyz", "")
	pg.Start(t)
	s.until(`"mode":1,`, "GET", "/readyz", "")
}

func TestAnIncompleteCopyIsNotServedAfterAFailover(t *testing.T) {
	t.Parallel()
	longtest.Program(t, "sqlite3")
	pg := containers.StartPostgres(t)
	s, target := onPostgres(t, "", pg.DSN("postgres"), "")
	s.data = "likectl-data"
	s.restartWith("embedded: true")
	s.like("1", "1")
	s.migrateTo(target, "start")
	standby := pg.BackUp(t)
	s.like("2", "1")
	s.run("migrate", "run", "--execute")
	s.stop(os.Interrupt)

	standby.FailOver(t)
	require.Contains(t, s.refusesToServe(), "likes.db")
	require.Contains(t, s.fails(2, "export"), "incomplete copy")

	s.followIn("migrate.md", "A target that lost its cutover")
	s.start()
	s.awaitLikes("1", 2)
	empty := fmt.Sprintf("tier: 1\npostgres: {dsn: %q}", pg.Database(t))
	s.writeFile("empty.yaml", empty)
	s.bare("schema", "up", "-c", "empty.yaml")
	s.like("3", "1")
	s.migrateTo(empty, "run")
	s.awaitLikes("1", 3)
}

func failoverLosesACutover(t *testing.T, broker string) {
	pg := containers.StartPostgres(t)
	s, tier3 := onPostgres(t, broker, pg.DSN("postgres"), "")
	s.tier = 2
	s.restartWith(strings.Replace(tier3, "tier: 3", "tier: 2", 1))
	s.migrateTo(tier3, "start")
	standby := pg.BackUp(t)
	s.run("migrate", "run", "--execute")

	standby.FailOver(t)
	s.awaitLog(s.log, "has lost a step of the migration")
}

func logWithOddRecords(t *testing.T, broker *containers.Kafka) {
	s, file := onPostgres(t, broker.Addr(), containers.SharedPostgres(t).Database(t), "")
	topic, _ := widen(file)
	s.start()
	s.like("1", "1")
	broker.CommitEmptyTransaction(t, topic)
	s.like("2", "1")
	broker.CommitEmptyTransaction(t, topic)
	require.Contains(t, s.run("backup", "file"), "likes 2,", "the aggregator passes a marker at the end")

	transport := new(driver.Transport)
	defer transport.CloseIdleConnections()
	client := driver.Client{Addr: driver.TCP(broker.Addr()), Transport: transport}
	_, err := client.IncrementalAlterConfigs(t.Context(), &driver.IncrementalAlterConfigsRequest{
		Resources: []driver.IncrementalAlterConfigsRequestResource{{
			ResourceType: driver.ResourceTypeTopic, ResourceName: topic,
			Configs: []driver.IncrementalAlterConfigsRequestConfig{{Name: "message.timestamp.after.max.ms", Value: "9223372036854775807"}}, // as before Kafka 4
		}},
	})
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		postdated := driver.NewRecordReader(driver.Record{Time: time.Now().AddDate(1, 0, 0), Value: driver.NewBytes([]byte("x"))})
		r, err := client.Produce(t.Context(), &driver.ProduceRequest{Topic: topic, RequiredAcks: driver.RequireAll, Records: postdated})
		return err == nil && r.Error == nil
	}, time.Minute, 100*time.Millisecond)

	require.Contains(t, s.doctor(), "dated in the future")
	var receipt erase.Receipt
	require.NoError(t, json.Unmarshal([]byte(s.must(s.beginDirect("erase", "--user", "1", "--output", "json")())), &receipt))
	require.Contains(t, receipt.Remains, "future date")
}

func TestABackupAppliesTheLogWhenTheLastAggregatorDies(t *testing.T) {
	longtest.Only(t, "commands")
	s, file := onPostgres(t, containers.StartKafka(t).Addr(), containers.SharedPostgres(t).Database(t), "aggregate: {life: 15s}")
	file = strings.NewReplacer("tier: 3", "tier: 4", "partitions: 2,", "partitions: 2, stripes: 2,").Replace(file)
	s.writeFile("walk.yaml", file+fmt.Sprintf("cassandra: {addrs: [%q], replication: 1, timeout: 20s}", containers.StartCassandra(t).Addr()))
	s.tier = 4
	s.run("schema", "up")
	s.start()
	s.like("1", "1")
	s.awaitLikes("1", 1)

	s.stop(os.Kill) // its leases last beyond the start of the backup
	s.start("--roles", "api")
	s.like("2", "1")
	require.Contains(t, s.must(s.beginDirect("backup", "file")()), "likes 2,")
}

func TestFilesThatRootHasLeftAreExplained(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("it needs root, to run as another user")
	}
	s := newService(t, 1)
	s.writeFile("likes.csv", "user_id,item_type,item_id\n1,post,5\n")
	s.shell("chmod 755 . ..; mkdir data; chown 65534 data; cp $(readlink -f $(command -v likectl)) likectl")
	s.bare("import", "likes.csv", "--create")

	serve := exec.CommandContext(t.Context(), "./likectl", "serve", "--data", "data")
	serve.Dir = s.dir
	serve.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	refusal, _ := serve.CombinedOutput()
	require.Contains(t, string(refusal), "chown -R 65534")
}
