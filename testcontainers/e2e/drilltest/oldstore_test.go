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

	"likectl/benchmarks/harness/oldstore"
	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	harness "likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// agedService is a service with text ids, whose likes lie in the order of time.
type agedService struct {
	*service

	postgres *containers.Postgres
	dsn      string // of the first database
	likes    int64
}

// newAgedService divides the slots evenly among the databases. More than one need tier 3.
func newAgedService(t *testing.T, postgres *containers.Postgres, tier, databases int, lengths []int, items int64) *agedService {
	t.Helper()
	data := &dataset{items: items, users: int64(len(lengths)), reactions: map[int64][]edge{}, counts: map[count]int{}}
	data.histories = oldstore.New(lengths, items)
	for user := range data.users {
		data.regulars = append(data.regulars, 1+user)
	}
	s := &agedService{postgres: postgres, dsn: postgres.DSN("postgres")}
	dsns := []string{s.dsn}
	for range databases - 1 {
		dsns = append(dsns, postgres.Database(t))
	}
	s.service = newService(t, tier, data, dividedAmong(dsns))
	s.importCatalog(t)

	first := connect(t, s.dsn)
	userKeys := keysOf(t, first, data.users, userID)
	itemKeys := keysOf(t, first, items, itemID)
	parts := make([][]oldstore.Like, databases)
	for _, l := range data.histories.InOrderOfTime() {
		e := edge{count{l.Item, "likes"}, l.User}
		data.reactions[e.user] = append(data.reactions[e.user], e)
		data.counts[e.count]++
		s.likes++
		stored := oldstore.Like{User: userKeys[l.User-1], Item: itemKeys[l.Item-1]}
		n := shard.Slot(likes.Item{Type: oldstore.ItemType, ID: likes.ItemID(stored.Item)}) % databases
		parts[n] = append(parts[n], stored)
	}
	require.NoError(t, first.Close(t.Context()))
	for n, dsn := range dsns {
		conn := connect(t, dsn)
		require.NoError(t, oldstore.Fill(t.Context(), conn, parts[n]))
		require.NoError(t, conn.Close(t.Context()))
	}
	return s
}

func dividedAmong(dsns []string) keys {
	if len(dsns) == 1 {
		return keys{"dsn": dsns[0]}
	}
	var clusters []keys
	for n, dsn := range dsns {
		clusters = append(clusters, keys{"dsn": dsn, "slots": fmt.Sprintf("%d-255/%d", n, len(dsns))})
	}
	return keys{"clusters": clusters}
}

func connect(t *testing.T, dsn string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	return conn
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
func onSlowDisk(t *testing.T, tier int) *agedService {
	t.Helper()
	postgres, err := containers.OpenPostgresOnSlowDisk(t.Context(), 3000, "shared_buffers=128MB", "max_wal_size=4GB")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, postgres.Close()) })
	s := newAgedService(t, postgres, tier, 1, oldstore.Lengths(8000), 100_000)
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
	harness.Await(t, 10*patience, func() error {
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
	s.config["redis"] = keys{"addrs": []string{containers.StartRedis(t).Addr()}, "timeout": "1s"}
	migrate("start", "--target", s.flags(t)[1])
	return func() {
		migrate("cutover")
		migrate("finish")
		s.tier = 2
	}
}

// exported returns the sorted lines of an export.
func (s *service) exported(t *testing.T, flags ...string) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "likes.csv")
	s.run(t, append([]string{"export", "-o", file}, flags...)...)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return slices.Sorted(strings.Lines(string(text)))
}

const agedUsers, agedHistory, agedItems = 1000, 70, 2000

func TestScansReadATableInSequence(t *testing.T) {
	postgres := containers.StartHostPostgres(t, "shared_preload_libraries=pg_stat_statements", "autovacuum=off")
	s := newAgedService(t, postgres, 1, 1, slices.Repeat([]int{agedHistory}, agedUsers), agedItems)
	query(t, s.dsn, "create extension pg_stat_statements")
	source := s.dsn
	tablePages := number(t, s.dsn, "pg_relation_size('edges') / 8192")
	counted := func(name string, reads int64, work func()) {
		query(t, source, "select pg_stat_statements_reset()::text")
		work()
		pages := number(t, source, "select sum("+pagesSQL+`) from pg_stat_statements where query ~ 'from edges|likectl_scan'`)
		t.Logf("%s reads %d pages of a table of %d", name, pages, tablePages)
		require.Greater(t, pages, s.likes/200, "%s reads the likes", name)
		require.Less(t, pages, reads*tablePages+tablePages/2, name)
	}
	// Each job may read the table a number of times. A sample counts as one, since this table is small.
	counted("backup", 1, func() {
		require.Contains(t, s.run(t, "backup", filepath.Join(t.TempDir(), "likes.backup")), fmt.Sprint("likes ", s.likes))
	})
	counted("export", 2, func() { require.Len(t, s.exported(t), 1+int(s.likes)) })
	counted("reconcile", 4, func() { s.run(t, "reconcile", "--dry-run") })
	counted("the top lists' fill", 1, func() { s.startWithTopLists(t) })
	counted("migrate", 2, s.startMigration(t))

	query(t, s.dsn, "update pg_class set reltuples = 1e7 where relname = 'edges'") // doctor goes by the estimate
	counted("doctor", 3, func() { harness.Program{Bin: s.bin}.Try(t.Context(), append([]string{"doctor"}, s.flags(t)...)...) })

	source = postgres.StartStandby(t, "shared_preload_libraries=pg_stat_statements").Standby.DSN("postgres")
	s.config["postgres"] = keys{"dsn": s.dsn, "replica_dsn": source}
	query(t, source, "select pg_stat_statements_reset()::text")
	require.Len(t, s.exported(t, "--replica"), 1+int(s.likes))
	require.Zero(t, number(t, source, "select count(*) from pg_stat_statements where query ~ 'likectl_scan'"),
		"a long snapshot would stop this standby's replay")

	query(t, source, "alter system set hot_standby_feedback = on")
	query(t, source, "select pg_reload_conf()::text")
	counted("export from a replica", 2, func() { require.Len(t, s.exported(t, "--replica"), 1+int(s.likes)) })
}

func TestReconcileReadsVotesInSequence(t *testing.T) {
	postgres := containers.StartHostPostgres(t, "shared_preload_libraries=pg_stat_statements", "autovacuum=off")
	dsn := postgres.DSN("postgres")
	s := configuredService(t, 1, &dataset{}, keys{"dsn": dsn})
	delete(s.config, "ids")
	s.config["counters"] = keys{"likes": keys{"id": 1, "kind": "set", "group": "vote"}, "down": keys{"id": 10, "kind": "set", "group": "vote"}}
	s.run(t, "schema", "up")
	const votes = 70_000
	// A fifth are downvotes, and one user has both votes on the last item.
	query(t, dsn, fmt.Sprintf(`insert into edges (counter, item_type, item_id, user_id, clock, liked_at, liked, was)
		select case when n %% 5 = 0 then %[2]d else 1 end, 1, 1 + (n - 1) / 100, least(n, %[1]d - 1), n, now(), true, false
		from generate_series(1, %[1]d) n order by hashint8(n)`, votes, likes.ConfiguredCounter(10, false)))
	query(t, dsn, "insert into counters (counter, item_type, item_id, count, version) select counter, item_type, item_id, count(*), 1 from edges group by 1, 2, 3")
	query(t, dsn, "create extension pg_stat_statements")
	query(t, dsn, "select pg_stat_statements_reset()::text")
	_, output := harness.Program{Bin: s.bin}.Try(t.Context(), append([]string{"reconcile", "--all"}, s.flags(t)...)...)
	require.Less(t, number(t, dsn, "select sum("+pagesSQL+") from pg_stat_statements where query ~ 'from edges|likectl_scan'"), int64(votes/10))
	require.EqualValues(t, votes-1, number(t, dsn, "select count(*) from edges where liked"), output)
}

// Backups through a pooler and from a replica use the same cursor, and the last release must read them.
func TestOldStoreBackupsRestore(t *testing.T) {
	longtest.Only(t, "scans")
	primary := containers.StartHostPostgres(t)
	s := newAgedService(t, primary, 1, 1, slices.Repeat([]int{agedHistory}, agedUsers), agedItems)
	before := s.exported(t)
	pair := primary.StartStandby(t)
	pooled := containers.StartPgBouncer(t, primary.Addr(), 4).Through(t, s.dsn)
	s.start(t, 1)
	s.config["postgres"] = keys{"dsn": pooled, "replica_dsn": pair.Standby.DSN("postgres")}
	s.requireBackupRestores(t, before, "--replica=false")
	s.requireBackupRestores(t, before, "--replica=true")
}

func TestOldStoreBackupOfFourDatabasesRestores(t *testing.T) {
	longtest.Only(t, "scans")
	s := newAgedService(t, containers.StartHostPostgres(t), 3, 4, slices.Repeat([]int{5 * agedHistory}, agedUsers), 2*agedItems)
	before := s.exported(t)
	require.Len(t, before, 1+int(s.likes))
	s.start(t, 1)
	s.requireBackupRestores(t, before, "--replica=false")
}

func (s *agedService) requireBackupRestores(t *testing.T, before []string, flag string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "likes.backup")
	s.endure(t, guardRate, s.command(t, "backup", file, flag), rightAnswers)
	s.endure(t, guardRate, s.command(t, "reconcile", "--dry-run"), rightAnswers)

	restored := configuredService(t, 1, s.dataset, keys{"dsn": containers.SharedPostgres(t).Database(t)})
	restored.bin = tiertest.LastRelease(t)
	restored.run(t, "schema", "up")
	restored.run(t, "restore", file)
	restored.run(t, "reconcile", "--dry-run")
	requireBetween(t, before, restored.exported(t), s.exported(t))
}

func TestOldStoreHasTooManyDeletedItems(t *testing.T) {
	longtest.Only(t, "scans")
	dsn := containers.SharedPostgres(t).Database(t)
	s := newService(t, 2, &dataset{}, keys{"dsn": dsn})
	for _, warns := range []bool{false, true} {
		query(t, dsn, fmt.Sprintf(`insert into items (item_type, item_id, owner_id, level, state, hide_counts)
			select 1, 2 * n + %t::int, 0, 1, 3, false from generate_series(1, 510000) n`, warns))
		query(t, dsn, "vacuum analyze items")
		_, report := harness.Program{Bin: s.bin}.Try(t.Context(), append([]string{"doctor"}, s.flags(t)...)...)
		require.Equal(t, warns, strings.Contains(report, "WARN  restricted items"), report)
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
	s := onSlowDisk(t, 1)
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

// The starter file's jobs leave the disk to the visitors.
func TestOldStoreJobs(t *testing.T) {
	for tier := 1; tier <= 2; tier++ {
		t.Run(fmt.Sprint("tier", tier), func(t *testing.T) {
			longtest.Only(t, fmt.Sprint("jobs", tier))
			s := onSlowDisk(t, tier)
			s.visitors.forgetsHistory = true
			began := time.Now()
			s.startWithTopLists(t)
			t.Logf("the top lists were filled in %.0f s", time.Since(began).Seconds())
			s.watchJobs(t)
		})
	}
}

func (s *agedService) watchJobs(t *testing.T) {
	t.Helper()
	s.readAllItems(t)
	s.awaitVacuum(t)
	const recounted = "likectl_reconcile_checked_total"
	checked, _ := harness.Metric(t.Context(), s.instances[0].AdminURL, recounted) // it may not exist yet
	var worst float64
	for minute := range setting(t, "LIKECTL_TEST_MINUTES", 12, 6) {
		before := s.bufferMisses(t)
		o := s.endure(t, eventRate(t), uneventful(fmt.Sprint("minute ", 1+minute), time.Minute-calm), undisturbed)
		misses := float64(s.bufferMisses(t)-before) / float64(len(o.allFeeds)+len(o.allClicks))
		t.Logf("tier %d: %.2f buffer misses for a request; the P99 of feeds is %v", s.tier, misses, o.p99(t, o.down))
		worst = max(worst, misses)
	}
	require.LessOrEqual(t, worst, 2.0)
	now, err := harness.Metric(t.Context(), s.instances[0].AdminURL, recounted)
	require.NoError(t, err)
	require.Greater(t, now, checked, "the reconciler has run")
	t.Logf("the reconciler has recounted %.0f counters", now-checked)
}

// awaitVacuum waits for the last work of the fill, which is autovacuum's visit to the rows that it has written and deleted.
func (s *agedService) awaitVacuum(t *testing.T) {
	t.Helper()
	before := s.bufferMisses(t)
	wait(t, time.Minute) // autovacuum_naptime
	require.Eventually(t, func() bool {
		return number(t, s.dsn, "select count(*) from pg_stat_activity where backend_type = 'autovacuum worker'") == 0
	}, 5*patience, time.Second)
	t.Logf("without requests, %d buffer misses followed", s.bufferMisses(t)-before)
}
