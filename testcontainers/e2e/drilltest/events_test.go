package drilltest_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/gocql/gocql"
	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

// An item with millions of likes is not recounted whenever it is active.
func TestEventALargeItem(t *testing.T) {
	longtest.Only(t, "events")
	const fans = 4_000_000
	const length = 95 * time.Second // active large items are checked every 30 s
	rate := eventRate(t)
	primary := containers.StartHostPostgres(t, buffers)
	dsn := primary.DSN("postgres")
	s := fullService(t, 2, dsn)
	s.start(t, 3)
	s.endure(t, rate, uneventful("warming up", 30*time.Second), undisturbed)
	without := s.endure(t, rate, uneventful("without it", length), undisturbed)

	// Users without a text id take seconds to add, where an import takes minutes.
	viral := count{item: 1, counter: "likes"}
	recount := func(testing.TB) { s.run(t, "reconcile", "--item", itemKey(viral.item)) }
	query(t, dsn, fmt.Sprintf(`
		insert into edges (counter, item_type, item_id, user_id, clock, liked_at, liked, was)
		select 1, item_type, item_id, -n, 1, now(), true, false
		from text_ids join items on item_id = key_number, generate_series(%d, 1, -1) n where name = '%s'`, fans, itemID(viral.item)))
	query(t, dsn, "vacuum analyze edges")
	query(t, dsn, "checkpoint")
	recount(t)
	s.counts[viral] += fans

	before := edgesRead(t, dsn)
	with := s.endure(t, rate, uneventful("with it", length), undisturbed)
	require.Less(t, edgesRead(t, dsn)-before, int64(fans), "edges read")
	recounted := s.endure(t, rate, fault{name: "recounted", begin: recount, end: nothing, keepsCaches: true}, undisturbed)
	t.Logf("P99 of feeds: %v without the item, %v with it, %v during the %.1f s of a recount", without.p99(t, without.down),
		with.p99(t, with.down), recounted.p99(t, recounted.onset), recounted.onset.length().Seconds())

	query(t, dsn, "delete from edges where user_id < 0")
	recount(t)
	s.counts[viral] -= fans
	s.recount(t)
}

// The Bloom filters outlive a restart of Postgres, so no scan of Cassandra competes with the feeds.
func TestEventARestartAtTier4(t *testing.T) {
	longtest.Only(t, "events")
	const settling, length = 10 * time.Second, 30 * time.Second
	rate := eventRate(t) / 2
	primary := containers.StartHostPostgres(t, buffers)
	s := fullService(t, 4, primary.DSN("postgres"))
	s.start(t, 1)
	s.awaitFilters(t)
	warmUp := s.startTraffic(t.Context(), rate)
	warmUp.await(time.Minute) // Cassandra's compiler takes most of a core during its first reads
	warmUp.stop()
	for _, c := range warmUp.clicks {
		s.recordClick(c)
	}
	before := s.endure(t, rate, uneventful("before", length), undisturbed)
	scans := s.scansOfCassandra(t)
	require.Positive(t, scans, "the first filters come from a scan")

	restart := fault{name: "restarted", end: primary.Start, aftermath: settling + length}
	restart.begin = func(tb testing.TB) { require.NoError(tb, primary.Shutdown(tb.Context())) }
	during := s.endure(t, rate, restart, cacheAnswers)
	s.awaitFilters(t)
	require.Equal(t, scans, s.scansOfCassandra(t), "range reads in Cassandra")
	settled := during.down.to.Add(settling)
	t.Logf("P99 of feeds: %v before, %v in the first %v, %v in the next %v", before.p99(t, before.down),
		during.p99(t, span{during.down.to, settled}), settling, during.p99(t, span{settled, settled.Add(length)}), length)
	s.recount(t)
}

func eventRate(t *testing.T) int {
	t.Helper()
	return setting(t, "LIKECTL_TEST_RATE", 300, 20)
}

// fullService has the drill's data, and the default number of partitions.
func fullService(t *testing.T, tier int, dsn string) *service {
	t.Helper()
	s := configuredService(t, tier, fullDataset(t), keys{"dsn": dsn})
	if kafka, ok := s.config["kafka"].(keys); ok {
		delete(kafka, "partitions")
		delete(kafka, "stripes")
	}
	s.run(t, "schema", "up")
	s.importCatalog(t)
	s.importRows(t, "likes", s.reactionRows())
	query(t, dsn, "vacuum analyze")
	return s
}

func nothing(testing.TB) {}

func uneventful(name string, length time.Duration) fault {
	return fault{name: name, begin: nothing, end: nothing, length: length, keepsCaches: true}
}

// number runs a query that returns one.
func number(t *testing.T, dsn, statement string) int64 {
	t.Helper()
	rows := query(t, dsn, "select ("+statement+")::bigint::text")
	for text := range rows {
		n, err := strconv.ParseInt(text, 10, 64)
		require.NoError(t, err)
		return n
	}
	return 0
}

// edgesRead returns the rows and index entries of the table edges that have been read.
func edgesRead(t *testing.T, dsn string) int64 {
	t.Helper()
	return number(t, dsn, `
		(select sum(seq_tup_read) from pg_stat_user_tables where relname ~ '^edges') +
		(select sum(idx_tup_read) from pg_stat_user_indexes where relname ~ '^edges')`)
}

// scansOfCassandra returns the number of range reads in the service's keyspace.
func (s *service) scansOfCassandra(t *testing.T) (total int64) {
	t.Helper()
	cluster := gocql.NewCluster(containers.SharedCassandra(t).Addr())
	cluster.DisableInitialHostLookup = true
	cluster.Consistency = gocql.One
	session, err := cluster.CreateSession()
	require.NoError(t, err)
	defer session.Close()
	section, _ := s.config["cassandra"].(keys)
	rows := session.Query("select count from system_views.coordinator_scan_latency where keyspace_name = ?", section["keyspace"]).Iter()
	for scans := int64(0); rows.Scan(&scans); {
		total += scans
	}
	require.NoError(t, rows.Close())
	return total
}
