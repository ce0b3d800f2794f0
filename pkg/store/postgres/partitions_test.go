package postgres_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/longtest"
)

const partitions = 16

func migratePartitioned(ctx context.Context, dsn string) ([]store.Migration, error) {
	return postgres.SchemaUpPartitioned(ctx, dsn, partitions)
}

// newPartitioned is newRaw for a store of tier 2: a cache in front, and partitions.
func newPartitioned(tb testing.TB, server *containers.Postgres) raw {
	tb.Helper()
	dsn := server.MigratedDatabase(tb, "likectl_partitioned", migratePartitioned)
	c := config(dsn)
	c.Cached = true
	return raw{Store: openBy(tb, c), conn: connect(tb, dsn), dsn: dsn}
}

// TestPartitionedSuite runs the store suites on a partitioned table with dirty rows.
func TestPartitionedSuite(t *testing.T) {
	server := containers.SharedPostgres(t)
	open := func(tb testing.TB) storetest.Store { return newPartitioned(tb, server) }
	t.Run("Store", func(t *testing.T) {
		longtest.Only(t, "stores")
		storetest.Run(t, open)
	})
	t.Run("People", func(t *testing.T) {
		longtest.Only(t, "stores")
		storetest.RunPeople(t, func(tb testing.TB) []storetest.PeopleStore {
			return []storetest.PeopleStore{newPartitioned(tb, server)}
		})
	})
	t.Run("EveryChangeIsNamedByARow", func(t *testing.T) {
		storetest.RunDirty(t, open, func(tb testing.TB) storetest.Store { return newRaw(tb, server) })
	})
}

func TestOnlyAnEmptyTableIsDivided(t *testing.T) {
	server := containers.SharedPostgres(t)
	dsn := server.Database(t)
	there := func(want int) {
		t.Helper()
		n, err := postgres.Partitions(t.Context(), dsn)
		require.NoError(t, err)
		require.Equal(t, want, n)
	}
	there(0)
	for _, n := range []int{-1, 0, postgres.MaxPartitions + 1} {
		_, err := postgres.SchemaUpPartitioned(t.Context(), dsn, n)
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
	there(0)
	_, err := postgres.SchemaUp(t.Context(), dsn)
	require.NoError(t, err)
	there(1)
	s := open(t, dsn)
	require.NoError(t, commit(t.Context(), s, like(1, 1)))
	require.NoError(t, s.BeginErase(t.Context(), []likes.UserID{9}, 0))
	done, err := postgres.SchemaUpPartitioned(t.Context(), dsn, partitions)
	require.NoError(t, err)
	require.Empty(t, done)
	there(1)

	conn := connect(t, dsn)
	_, err = conn.Exec(t.Context(), "delete from edges; delete from counters")
	require.NoError(t, err)
	done, err = postgres.SchemaUpPartitioned(t.Context(), dsn, partitions)
	require.NoError(t, err)
	require.Len(t, done, 1)
	require.Contains(t, done[0].Name, "16 partitions")
	there(partitions)
	_, err = postgres.SchemaUp(t.Context(), dsn)
	require.NoError(t, err)
	_, err = postgres.SchemaUpPartitioned(t.Context(), dsn, 2)
	require.NoError(t, err)
	there(partitions)

	// A store that was open all the time goes on, and so do its erasures, which look
	// for writers by the table's locks.
	require.NoError(t, commit(t.Context(), s, like(1, 1), like(2, 1)))
	holder := connect(t, dsn)
	_, err = holder.Exec(t.Context(), "begin; update edges set was = was where user_id = 2")
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	require.ErrorContains(t, s.BeginErase(ctx, []likes.UserID{1}, 0), "1 transactions that began to write before have not ended")
	_, err = holder.Exec(t.Context(), "rollback")
	require.NoError(t, err)
	require.NoError(t, s.BeginErase(t.Context(), []likes.UserID{1}, 0))

	found := inspect(t, dsn)
	require.Equal(t, partitions, found.Partitions)
	require.NoError(t, found.Schema)
	names := make([]string, 0, len(found.Tables))
	for _, table := range found.Tables {
		names = append(names, table.Name)
		require.Less(t, table.Age, int64(1_000_000), "%+v", table)
		require.Positive(t, table.Bytes)
	}
	require.Equal(t, []string{"cache_dirty", "counters", "edges"}, names)
}

var (
	touched = regexp.MustCompile(`on (edges_\d+)\b.*\(actual rows=`)
	sorts   = regexp.MustCompile(`(Incremental )?Sort  `)
)

// TestStatementsOverPartitions checks the cached plans. User queries touch one partition, item queries read one
// ordered page of each, and counts touch none.
func TestStatementsOverPartitions(t *testing.T) {
	const users, items = 800, 10
	r := newPartitioned(t, containers.SharedPostgres(t))
	for user := int64(1); user <= users; user++ {
		ws := make([]store.Write, items)
		for i := range ws {
			ws[i] = like(user, int64(i+1))
		}
		require.NoError(t, commit(t.Context(), r, ws...))
	}
	require.NoError(t, r.Exec(t.Context(), "analyze edges"))
	_, err := r.conn.Exec(t.Context(), postgres.SessionSQL(config(r.dsn).StatementTimeout))
	require.NoError(t, err)
	for name, c := range map[string]struct {
		sql, args string
		parts     int
	}{
		"counts":    {postgres.StatementSQL("likectl_counts"), "1, '{1,1}', '{3,4}'", 0},
		"registers": {postgres.StatementSQL("likectl_registers"), "1, 77, '{1,1,1}', '{3,4,99}'", 1},
		"liked_by":  {postgres.StatementSQL("likectl_liked_by"), "77, 1, 1, 5, 20", 1},
		"user_set":  {postgres.StatementSQL("likectl_user_set"), "'{77}', 0, 999, 20, '{}'", 1},
		"mixed":     {postgres.StatementSQL("likectl_mixed_registers"), "'{77,77}', '{1,4}', '{1,1}', '{0,1}', '{1,1}', '{3,3}'", 1},
		"likers":    {postgres.StatementSQL("likectl_likers"), "1, 1, 3, 100, 20", partitions},
		"walk":      {postgres.StatementSQL("likectl_walk"), "1, 1, 3, 100, 20", partitions},
		"totals":    {postgres.StatementSQL("likectl_totals"), "77, '{1,4}'", 1},
		"audit":     {postgres.AuditSQL, "1, 1, 0, 3, '{1,4}'", partitions},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := r.conn.Exec(t.Context(), fmt.Sprintf("prepare planned_%s as %s", name, c.sql))
			require.NoError(t, err)
			rows, err := r.conn.Query(t.Context(), "explain (analyze, costs off, timing off, summary off) execute planned_"+name+"("+c.args+")")
			require.NoError(t, err)
			var plan strings.Builder
			var line string
			for rows.Next() {
				require.NoError(t, rows.Scan(&line))
				plan.WriteString(line + "\n")
			}
			require.NoError(t, rows.Err())
			var parts []string
			for _, m := range touched.FindAllStringSubmatch(plan.String(), -1) {
				if !slices.Contains(parts, m[1]) {
					parts = append(parts, m[1])
				}
			}
			require.Len(t, parts, c.parts, plan.String())
			require.NotContains(t, plan.String(), "Seq Scan")
			for _, read := range regexp.MustCompile(`on edges_\d+ .*\(actual rows=(\d+)`).FindAllStringSubmatch(plan.String(), -1) {
				var n int
				_, err := fmt.Sscan(read[1], &n)
				require.NoError(t, err)
				require.LessOrEqual(t, n, 2*users/partitions, plan.String())
			}
			if c.parts == partitions && name != "audit" {
				require.Contains(t, plan.String(), "Merge Append", "%s", plan.String())
				require.NotRegexp(t, sorts, plan.String())
			}
		})
	}
}

// TestADumpDoesNotMakeTheSchemaStopLikes: a migration that waited for a dump's table lock would block all later
// writers.
func TestADumpDoesNotMakeTheSchemaStopLikes(t *testing.T) {
	server := containers.SharedPostgres(t)
	dump := func(r raw) pgx.Tx {
		tx, err := connect(t, r.dsn).Begin(t.Context())
		require.NoError(t, err)
		_, err = tx.Exec(t.Context(), "select count(*) from edges")
		require.NoError(t, err)
		return tx
	}
	soon, cancel := context.WithTimeout(t.Context(), time.Minute) // the dump outlasts it
	defer cancel()

	// Nothing is to be done: nothing is waited for.
	divided, full := newPartitioned(t, server), newCached(t, server)
	require.NoError(t, commit(t.Context(), full, like(1, 1)))
	for _, r := range []raw{divided, full} {
		tx := dump(r)
		done, err := migratePartitioned(soon, r.dsn)
		require.NoError(t, err)
		require.Empty(t, done)
		require.NoError(t, tx.Rollback(t.Context()))
	}

	// A pending migration runs after the dump, and never blocks writers for long.
	r := newCached(t, server)
	tx := dump(r)
	ended := make(chan error, 1)
	go func() {
		_, err := migratePartitioned(t.Context(), r.dsn)
		ended <- err
	}()
	awaitLocks(t, r, 1)
	for range 20 {
		began := time.Now()
		require.NoError(t, r.Counts(t.Context(), likes.Likes, []likes.Item{{Type: 1, ID: 1}}, make([]store.CountRow, 1)))
		registers := make([]likes.Register, 1)
		require.NoError(t, r.Registers(t.Context(), likes.Likes, 1, []likes.Item{{Type: 1, ID: 1}}, registers))
		require.Less(t, time.Since(began), time.Minute)
	}
	require.NoError(t, tx.Rollback(t.Context()))
	require.NoError(t, <-ended)
	n, err := postgres.Partitions(t.Context(), r.dsn)
	require.NoError(t, err)
	require.Greater(t, n, 1)
}
