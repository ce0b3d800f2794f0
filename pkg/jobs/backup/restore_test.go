package backup_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/backup"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
	"likectl/testcontainers/support/sampletest"
)

// deployment returns the configuration of a new one with two databases.
func deployment(t *testing.T, bin string, tier int, redis *containers.Redis) string {
	t.Helper()
	pg, broker := containers.SharedPostgres(t), containers.SharedKafka(t)
	topic, registers := broker.Topic(t, 4), "}"
	if tier >= 4 {
		registers = fmt.Sprintf(", stripes: 2}\ncassandra: {addrs: [%q], keyspace: backup_%d, replication: 1, timeout: 8s}",
			containers.SharedCassandra(t).Addr(), time.Now().UnixNano())
	}
	config := sampletest.Config(t, `
tier: %d
postgres: {clusters: [{dsn: %q}, {dsn: %q}]}
redis: {addrs: [%q]}
kafka: {addrs: [%q], topic: %s, dead_letter_topic: %[6]s-dead, partitions: 4, replication: 1, min_isr: 1%s
`, tier, pg.Database(t), pg.Database(t), redis.Addr(), broker.Addr(), topic, registers)
	tiertest.Likectl(t, bin, nil, "schema", "up", "-c", config)
	return config
}

// rows returns a backup's lines, without the first and the last.
func rows(t *testing.T, path string) (lines []string) {
	t.Helper()
	file, err := os.ReadFile(path)
	require.NoError(t, err)
	edited(t, file, func(text string) string { lines = strings.Split(text, "\n"); return "" })
	return lines[1 : len(lines)-2]
}

func TestTier3IntoTier1AndBack(t *testing.T) {
	bin, dir := tiertest.Build(t), t.TempDir()
	redis := containers.StartRedis(t)
	config, file := deployment(t, bin, 3, redis), filepath.Join(dir, "3.backup")
	three := sampletest.Start(t, bin, dir+"/3", "-c", config)
	three.Fill(t)
	three.Admin(t, "erase", "--user", fmt.Sprint(sampletest.Erased))

	// An instance without an aggregator acknowledges a like that only the log has.
	require.NoError(t, three.Stop())
	api := sampletest.Start(t, bin, dir+"/3", "-c", config, "--roles", "api")
	api.Call(t, 200, "POST", "/v1/like", sampletest.Edge, 999, 7)
	tiertest.Likectl(t, bin, nil, "backup", dir+"/early", "-c", config, "--no-wait")
	waiting := exec.CommandContext(t.Context(), bin, "backup", file, "--admin", api.AdminURL, "--data", api.Data)
	require.NoError(t, waiting.Start())
	require.NoError(t, os.Mkdir(dir+"/aggregator", 0o700))
	secret, err := os.ReadFile(datadir.SecretIn(api.Data))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(datadir.SecretIn(dir+"/aggregator"), secret, 0o600))
	three = sampletest.Start(t, bin, dir+"/aggregator", "-c", config)
	require.NoError(t, waiting.Wait())
	require.NotContains(t, strings.Join(rows(t, dir+"/early"), "\n"), "\t7\t999\t1\t")
	require.Contains(t, strings.Join(rows(t, file), "\n"), "\t7\t999\t1\t")

	tiertest.Likectl(t, bin, sampletest.Env, "restore", file, "--data", dir+"/1")
	one := sampletest.Start(t, bin, dir+"/1", "--embedded")
	want := one.Answers(t)
	requireAnswers(t, want, three)
	one.RequireRules(t)
	one.Admin(t, "backup", dir+"/1.backup")
	require.ElementsMatch(t, rows(t, file), rows(t, dir+"/1.backup"))

	if !longtest.Pick(false, true) {
		return
	}
	// The new databases get the old Redis, whose counts must not be believed.
	three.Call(t, 200, "POST", "/v1/like", sampletest.Edge, 998, 7)
	tiertest.Likectl(t, bin, nil, "backup", dir+"/later", "-c", config)
	require.NotEqual(t, want, three.Answers(t))
	require.NoError(t, errors.Join(three.Stop(), api.Stop()))
	config = deployment(t, bin, 3, redis)
	tiertest.Likectl(t, bin, sampletest.Env, "restore", dir+"/1.backup", "-c", config)
	again := sampletest.Start(t, bin, dir+"/again", "-c", config)
	again.RequireRules(t)
	tiertest.Likectl(t, bin, nil, "backup", dir+"/again.backup", "-c", config)
	require.ElementsMatch(t, rows(t, file), rows(t, dir+"/again.backup"))
	requireAnswers(t, want, again)
}

func TestTier4(t *testing.T) {
	bin := tiertest.Build(t)
	roundTrip := func(t *testing.T, config string) {
		dir := t.TempDir()
		one := sampletest.Start(t, bin, dir+"/1", "--embedded")
		one.Fill(t)
		one.Admin(t, "erase", "--user", fmt.Sprint(sampletest.Erased))
		one.Admin(t, "backup", dir+"/1.backup")
		tiertest.Likectl(t, bin, sampletest.Env, "restore", dir+"/1.backup", "-c", config, "--data", dir+"/4")
		tiertest.Likectl(t, bin, nil, "backup", dir+"/stopped.backup", "-c", config, "--data", dir+"/4")
		require.ElementsMatch(t, rows(t, dir+"/1.backup"), rows(t, dir+"/stopped.backup"))
		four := sampletest.Start(t, bin, dir+"/4", "-c", config)
		require.Equal(t, one.Answers(t), four.Answers(t))
		four.RequireRules(t)
		four.Call(t, 200, "POST", "/v1/like", sampletest.Edge, 999, 7)
		four.Admin(t, "backup", dir+"/4.backup")
		require.Len(t, rows(t, dir+"/4.backup"), len(rows(t, dir+"/1.backup"))+1)
	}
	t.Run("embedded", func(t *testing.T) { roundTrip(t, sampletest.Config(t, "{tier: 4, embedded: true}")) })
	t.Run("Cassandra", func(t *testing.T) {
		longtest.Only(t, "migrate")
		roundTrip(t, deployment(t, bin, 4, containers.StartRedis(t)))
	})
}

// requireAnswers waits for counts that a cache may still have older values of.
func requireAnswers(t *testing.T, want map[string]string, s *sampletest.Service) {
	t.Helper()
	got := s.Answers(t)
	for end := time.Now().Add(time.Minute); fmt.Sprint(got) != fmt.Sprint(want) && time.Now().Before(end); {
		got = s.Answers(t)
	}
	require.Equal(t, want, got)
}

func TestRefusalsChangeNothing(t *testing.T) {
	bin, dir := tiertest.Build(t), t.TempDir()
	db := openSQLite(t)
	like(t, db, 7, 3)
	require.NoError(t, db.RegisterItemTypes(t.Context(), map[string]likes.ItemType{"post": 1}))
	file := write(t, source(shard.Map{}, db))
	require.NoError(t, os.WriteFile(dir+"/whole", file, 0o600))
	require.NoError(t, os.WriteFile(dir+"/cut", file[:len(file)-9], 0o600))
	refused := func(want string, args ...string) {
		t.Helper()
		code, out := sampletest.Run(t, bin, append(args, "--data", dir+"/data")...)
		require.Equal(t, 2, code, out)
		require.Contains(t, out, want)
	}
	refused("truncated", "restore", dir+"/cut")
	refused("no such file", "restore", dir+"/missing")
	refused("contradicts post: 5", "restore", dir+"/whole", "-c", sampletest.Config(t, "embedded: true\nitems: {types: {post: 5}}"))
	require.Contains(t, tiertest.Likectl(t, bin, nil, "restore", dir+"/whole", "--data", dir+"/data", "--dry-run"), "can be restored")
	require.NoDirExists(t, dir+"/data")

	pipe := exec.CommandContext(t.Context(), bin, "restore", "-", "--data", dir+"/data", "--output", "json")
	pipe.Stdin = strings.NewReader(string(file))
	out, err := pipe.Output()
	require.NoError(t, err)
	var sum struct{ Likes int }
	require.NoError(t, json.Unmarshal(out, &sum))
	require.Equal(t, 3, sum.Likes)
	refused("not empty", "restore", dir+"/whole")
	tiertest.Likectl(t, bin, nil, "backup", "-o", dir+"/after", "--data", dir+"/data")
	require.Equal(t, rows(t, dir+"/whole"), rows(t, dir+"/after"))
}

func TestAnInterruptedRestoreClosesTheStoreUntilItIsRepeated(t *testing.T) {
	bin, dir, ctx := tiertest.Build(t), t.TempDir(), t.Context()
	db := openSQLite(t)
	like(t, db, 7, 2500)
	like(t, db, 8, 10)
	require.NoError(t, os.WriteFile(dir+"/other", write(t, source(shard.Map{}, db)), 0o600))
	// The merge has begun and moved nothing yet, so its likes must survive the restore.
	require.NoError(t, db.BeginErase(ctx, []likes.UserID{7}, 8))
	file := write(t, source(shard.Map{}, db))
	require.NoError(t, os.WriteFile(dir+"/file", file, 0o600))
	sum, err := check(file)
	require.NoError(t, err)

	half, err := sqlite.Open(ctx, datadir.DatabaseIn(dir))
	require.NoError(t, err)
	target := backup.Target{Databases: []tables.Store{half.Tables()}, ItemTypes: half, Apply: func(context.Context, []likes.Mutation) []likes.Result {
		return []likes.Result{{Err: errors.New("interrupted")}}
	}}
	require.EqualError(t, target.Restore(ctx, bytes.NewReader(file), sum, new(backup.Progress)), "interrupted")
	require.NoError(t, half.Close())

	for _, args := range [][]string{{"serve", "--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"}, {"export"}, {"restore", dir + "/other"}} {
		code, out := sampletest.Run(t, bin, append(args, "--data", dir)...)
		require.Equal(t, 2, code, out)
		require.Contains(t, out, "run `likectl restore` again")
	}
	tiertest.Likectl(t, bin, nil, "restore", dir+"/file", "--data", dir)
	tiertest.Likectl(t, bin, nil, "erase", "resume", "--data", dir)
	require.Equal(t, 2500, strings.Count(tiertest.Likectl(t, bin, nil, "export", "--user", "8", "--data", dir), "\n"))
}
