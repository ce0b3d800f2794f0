package drilltest_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

// While a backup's snapshot is open, Postgres keeps every version of every row. Requests must not read them all.
func TestEventALongSnapshot(t *testing.T) {
	longtest.Only(t, "snapshot")
	length := time.Duration(setting(t, "LIKECTL_TEST_SNAPSHOT", 12, 1)) * time.Minute
	dsn := containers.StartHostPostgres(t, buffers).DSN("postgres")
	s := fullService(t, 3, dsn)
	s.start(t, 1)

	backup, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	_, err = backup.Exec(t.Context(), "begin isolation level repeatable read; select from counters limit 1")
	require.NoError(t, err)
	var with float64
	for opened := time.Now(); time.Since(opened) < length; {
		with = s.pagesForARequest(t, dsn, fmt.Sprintf("from %.0f s", time.Since(opened).Seconds()))
	}
	require.NoError(t, backup.Close(t.Context()))

	// The comparison comes last, because colder caches would flatter the snapshot.
	query(t, dsn, "vacuum")
	without := s.pagesForARequest(t, dsn, "without")
	t.Logf("after %v, a request takes %.2f times the pages", length, with/without)
	require.LessOrEqual(t, with, 2*without)
	s.recount(t)
}

// pagesForARequest sends visits for most of a minute, and returns the pages that Postgres has used for each.
func (s *service) pagesForARequest(t *testing.T, dsn, name string) (total float64) {
	t.Helper()
	var before, after map[string]float64
	period := uneventful(name, 45*time.Second)
	period.begin = func(testing.TB) { before = pagesByTable(t, dsn) }
	period.end = func(testing.TB) { after = pagesByTable(t, dsn) }
	during := s.endure(t, eventRate(t), period, undisturbed)

	requests := period.length.Seconds() * float64(eventRate(t))
	pages := map[string]float64{}
	for table := range after {
		pages[table] = (after[table] - before[table]) / requests
		total += pages[table]
	}
	tables := slices.SortedFunc(maps.Keys(pages), func(a, b string) int { return cmp.Compare(pages[b], pages[a]) })
	var shares []string
	for _, table := range tables[:6] {
		shares = append(shares, fmt.Sprintf("%s %.1f", table, pages[table]))
	}
	t.Logf("%.1f pages for a request: %s; P99 of feeds %v", total, strings.Join(shares, ", "), during.p99(t, during.down))
	return total
}

// pagesByTable returns the pages of each table and its indexes that have been used, whether cached or not.
func pagesByTable(t *testing.T, dsn string) map[string]float64 {
	t.Helper()
	pages := map[string]float64{}
	for row := range query(t, dsn, `
		select relname || ' ' || heap_blks_hit + heap_blks_read + coalesce(idx_blks_hit + idx_blks_read, 0) from pg_statio_user_tables`) {
		var table string
		var n float64
		_, err := fmt.Sscan(row, &table, &n)
		require.NoError(t, err)
		pages[table] = n
	}
	return pages
}
