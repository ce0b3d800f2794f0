package drilltest_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/benchmarks/oldstore"
	"likectl/pkg/auth"
	"likectl/pkg/longtest"
	containers "likectl/testcontainers"
	harness "likectl/testcontainers/fleet"
	"likectl/tiers/tiertest"
)

// agedService is a service of tier 1 with text ids, whose likes lie in the order of time.
type agedService struct {
	*service

	postgres *containers.Postgres
	redis    *containers.Redis // for the migration
	dsn      string
	likes    int64
}

func newAgedService(t *testing.T, postgres *containers.Postgres, lengths []int, items int64) *agedService {
	t.Helper()
	all := oldstore.New(lengths, items).InOrderOfTime()
	data := &dataset{items: items, users: int64(len(lengths)), reactions: map[int64][]edge{}, counts: map[count]int{}}
	for user := range data.users {
		data.regulars = append(data.regulars, 1+user)
	}
	s := &agedService{postgres: postgres, redis: containers.StartRedis(t), dsn: postgres.DSN("postgres"), likes: int64(len(all))}
	s.service = newService(t, 1, data, keys{"dsn": s.dsn})
	s.importCatalog(t)

	conn, err := pgx.Connect(t.Context(), s.dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	userKeys := keysOf(t, conn, data.users, userID)
	itemKeys := keysOf(t, conn, items, itemID)
	for i, l := range all {
		e := edge{count{l.Item, "likes"}, l.User}
		data.reactions[e.user] = append(data.reactions[e.user], e)
		data.counts[e.count]++
		all[i] = oldstore.Like{User: userKeys[l.User-1], Item: itemKeys[l.Item-1]}
	}
	require.NoError(t, oldstore.Fill(t.Context(), conn, all))
	return s
}

// keysOf returns the keys of the first n text ids. Every user has one, as an item's owner.
func keysOf(t *testing.T, conn *pgx.Conn, n int64, id func(int64) string) []int64 {
	t.Helper()
	names := make([]string, n)
	for i := range n {
		names[i] = id(1 + i)
	}
	rows, _ := conn.Query(t.Context(), "select key_number from unnest($1::text[]) with ordinality w(name, n) join text_ids using (name) order by n", names)
	found, err := pgx.CollectRows(rows, pgx.RowTo[int64])
	require.NoError(t, err)
	require.Len(t, found, len(names))
	return found
}

// onSlowDisk has 8 million likes in a Postgres with 250 MB of page cache and 3,000 disk reads a second.
func onSlowDisk(t *testing.T) *agedService {
	t.Helper()
	postgres, err := containers.OpenPostgresOnSlowDisk(t.Context(), 3000, "shared_buffers=128MB", "max_wal_size=4GB")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, postgres.Close()) })
	s := newAgedService(t, postgres, oldstore.Lengths(8000), 100_000)
	s.visitors = newCrowd(s.dataset, 50)
	query(t, s.dsn, "checkpoint")
	s.emptyPageCache(t)
	return s
}

func (s *agedService) emptyPageCache(t *testing.T) {
	t.Helper()
	require.NoError(t, s.postgres.LimitMemory(t.Context(), (128+250)<<20))
}

func (s *agedService) bufferMisses(t *testing.T) int64 {
	t.Helper()
	return number(t, s.dsn, "select sum(blks_read) from pg_stat_database")
}

// startWithTopLists returns once the lists are filled.
func (s *agedService) startWithTopLists(t *testing.T) {
	t.Helper()
	s.config["top"] = keys{"enabled": true}
	s.config["changes"] = keys{"enabled": true}
	s.start(t, 1)
	harness.Await(t, 5*patience, func() error {
		list := send(t.Context(), http.MethodGet, s.instances[0].URL+"/v1/top?item_type=post&window=24h", s.token(1, auth.User), "")
		if list.status != http.StatusOK {
			return fmt.Errorf("the top lists are not filled: %s", list.text)
		}
		return nil
	})
}

// startMigration prepares the move to tier 2. It returns a function that does the rest, which includes the recount.
func (s *agedService) startMigration(t *testing.T) (complete func()) {
	t.Helper()
	source := s.flags(t)
	migrate := func(args ...string) {
		harness.Program{Bin: s.bin}.Run(t, slices.Concat([]string{"migrate"}, args, []string{"--execute"}, source)...)
	}
	s.config["tier"] = 2
	s.config["redis"] = keys{"addrs": []string{s.redis.Addr()}, "timeout": "1s"}
	migrate("start", "--target", s.flags(t)[1])
	return func() {
		migrate("cutover")
		migrate("finish")
		s.tier = 2
	}
}

// exported returns the sorted lines of an export.
func (s *service) exported(t *testing.T) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "likes.csv")
	s.run(t, "export", "-o", file)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return slices.Sorted(strings.Lines(string(text)))
}

const agedUsers, agedHistory, agedItems = 1000, 70, 2000

func TestScansReadATableOnce(t *testing.T) {
	postgres := containers.StartHostPostgres(t, "shared_preload_libraries=pg_stat_statements", "autovacuum=off")
	s := newAgedService(t, postgres, slices.Repeat([]int{agedHistory}, agedUsers), agedItems)
	query(t, s.dsn, "create extension pg_stat_statements")
	counted := func(name string, work func()) {
		query(t, s.dsn, "select pg_stat_statements_reset()::text")
		work()
		pages := number(t, s.dsn, "select sum("+pagesSQL+`) from pg_stat_statements where query ~ 'from edges|likectl_scan'`)
		t.Logf("%s reads %d pages for %d likes", name, pages, s.likes)
		require.Greater(t, pages, s.likes/200, "%s reads the likes", name)
		require.Less(t, pages, s.likes/10, name)
	}
	counted("backup", func() {
		require.Contains(t, s.run(t, "backup", filepath.Join(t.TempDir(), "likes.backup")), fmt.Sprint("likes ", s.likes))
	})
	counted("export", func() { require.Len(t, s.exported(t), 1+int(s.likes)) })
	counted("reconcile", func() { s.run(t, "reconcile", "--dry-run") })
	counted("the top lists' fill", func() { s.startWithTopLists(t) })
	counted("migrate", s.startMigration(t))
}

// Backups through a pooler and from a replica use the same cursor, and the last release must read them.
func TestOldStoreBackupsRestore(t *testing.T) {
	longtest.Only(t, "scans")
	primary := containers.StartHostPostgres(t)
	s := newAgedService(t, primary, slices.Repeat([]int{agedHistory}, agedUsers), agedItems)
	before := s.exported(t)
	pair := primary.StartStandby(t)
	pooled := containers.StartPgBouncer(t, primary.Addr(), 4).Through(t, s.dsn)
	s.start(t, 1)
	s.config["postgres"] = keys{"dsn": pooled, "replica_dsn": pair.Standby.DSN("postgres")}
	for _, replica := range []string{"--replica=false", "--replica=true"} {
		file := filepath.Join(t.TempDir(), "likes.backup")
		s.endure(t, guardRate, s.command(t, "backup", file, replica), rightAnswers)
		s.endure(t, guardRate, s.command(t, "reconcile", "--dry-run"), rightAnswers)

		restored := configuredService(t, 1, s.dataset, keys{"dsn": containers.SharedPostgres(t).Database(t)})
		restored.bin = tiertest.LastRelease(t)
		restored.run(t, "schema", "up")
		restored.run(t, "restore", file)
		restored.run(t, "reconcile", "--dry-run")
		requireBetween(t, before, restored.exported(t), s.exported(t))
	}
}

// requireBetween checks that every line is as it was before or after. Visitors change each edge at most once.
func requireBetween(t *testing.T, before, during, after []string) {
	t.Helper()
	for _, line := range slices.Concat(before, during) {
		_, was := slices.BinarySearch(before, line)
		_, is := slices.BinarySearch(during, line)
		_, stays := slices.BinarySearch(after, line)
		require.True(t, is == was || is == stays, line)
	}
}

// command returns the event of running a command. It lasts for the onset.
func (s *service) command(t *testing.T, args ...string) fault {
	return fault{name: args[0], begin: func(testing.TB) { s.run(t, args...) }, end: nothing, length: time.Second, keepsCaches: true}
}

// This logs the commands' times beside that of pg_dump, each from an empty page cache.
func TestOldStoreCommands(t *testing.T) {
	longtest.Only(t, "scans")
	s := onSlowDisk(t)
	timed := func(name string, work func()) {
		s.emptyPageCache(t)
		before := s.bufferMisses(t)
		began := time.Now()
		work()
		took := time.Since(began)
		wait(t, time.Second) // for the statistics
		misses := s.bufferMisses(t) - before
		t.Logf("%-10s %5.1f s, %d buffer misses", name, took.Seconds(), misses)
		require.Less(t, misses, s.likes/10, name)
	}
	folder := t.TempDir()
	timed("pg_dump", func() {
		_, err := s.postgres.Exec(t.Context(), "sh", "-c", `pg_dump "$0" >/dev/null`, s.dsn)
		require.NoError(t, err)
	})
	timed("backup", func() { s.run(t, "backup", filepath.Join(folder, "first")) })
	timed("export", func() { s.run(t, "export", "-o", filepath.Join(folder, "likes.csv")) })
	timed("reconcile", func() { s.run(t, "reconcile", "--dry-run") })
	timed("doctor", func() { s.run(t, "doctor") })

	s.start(t, 1)
	s.endure(t, eventRate(t), uneventful("warming up", 15*time.Second), undisturbed)
	during := s.endure(t, eventRate(t), s.command(t, "backup", filepath.Join(folder, "second")), undisturbed)
	t.Logf("P99 of feeds: %v during a backup", during.p99(t, during.onset))
	timed("migrate", func() { s.startMigration(t)() })
}

// The starter file's jobs leave the disk to the visitors, at tier 1 and then at tier 2.
func TestOldStoreJobs(t *testing.T) {
	longtest.Only(t, "jobs")
	s := onSlowDisk(t)
	s.visitors.forgetsHistory = true
	began := time.Now()
	s.startWithTopLists(t)
	t.Logf("the top lists were filled in %.0f s", time.Since(began).Seconds())
	s.watchJobs(t)
	s.startMigration(t)()
	s.watchJobs(t)
}

func (s *agedService) watchJobs(t *testing.T) {
	t.Helper()
	s.readAllItems(t)
	const recounted = "likectl_reconcile_checked_total"
	checked, _ := harness.Metric(t.Context(), s.instances[0].AdminURL, recounted) // it may not exist yet
	for minute := range setting(t, "LIKECTL_TEST_MINUTES", 6, 6) {
		before := s.bufferMisses(t)
		o := s.endure(t, eventRate(t), uneventful(fmt.Sprint("minute ", 1+minute), time.Minute-calm), undisturbed)
		misses := float64(s.bufferMisses(t)-before) / float64(len(o.allFeeds)+len(o.allClicks))
		t.Logf("tier %d: %.2f buffer misses for a request; the P99 of feeds is %v", s.tier, misses, o.p99(t, o.down))
		require.LessOrEqual(t, misses, 2.0)
	}
	now, err := harness.Metric(t.Context(), s.instances[0].AdminURL, recounted)
	require.NoError(t, err)
	require.Greater(t, now, checked, "the reconciler has run")
	t.Logf("the reconciler has recounted %.0f counters", now-checked)
}
