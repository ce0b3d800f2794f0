package tier1_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/benchmarks/load"
	"likectl/pkg/access/auth"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
	"likectl/tiers/tier1"
)

// Likes a second of [TestAHotItemDoesNotSlowColdOnes], a fifth of the case's: the load
// comes from the same two processors. A slow machine gets fewer of both.
const (
	hotRate  = 4000
	coldRate = 200
)

// TestAHotItemDoesNotSlowColdOnes checks that the P99 of likes on 10,000 items at most doubles while one item gets
// twenty times their traffic. Rounds alternate between the two cases. The lower quartiles are compared, since noise
// only adds time, and extra rounds rule out chance.
func TestAHotItemDoesNotSlowColdOnes(t *testing.T) {
	longtest.Only(t, "timing")
	tiertest.Case(t, 53)
	urls, tokens := processes(t, containers.SharedPostgres(t).Database(t), 1)
	s := tiertest.LikeLoad{Host: strings.TrimPrefix(urls[0], "http://"), Token: tokens.mint(t, 1, auth.Service)}
	const rounds, sets, length = 4, 3, 2 * time.Second
	const hot = hotRate / float64(hotRate+coldRate)
	// Near all that the machine can do, it would be lines that are compared.
	most := s.Run(t, 0, 128, length, 0, 0)
	for try := 1; try < sets && most.Kinds[tiertest.ColdLike].OK < hotRate; try++ { // it may have stood still
		most = s.Run(t, 0, 128, length, 0, 0)
	}
	require.Positive(t, most.Kinds[tiertest.ColdLike].OK)
	capacity := float64(most.Kinds[tiertest.ColdLike].OK) / most.Took.Seconds()
	rate := min(hotRate+coldRate, capacity/3)
	t.Logf("%.0f likes a second, of %.0f that can be answered", rate, capacity)
	var alone, beside []time.Duration
	p99 := func(r load.Result) time.Duration {
		for kind, of := range r.Kinds {
			require.Empty(t, of.Errors, "of kind %d", kind)
		}
		return time.Duration(r.Kinds[tiertest.ColdLike].Latency.ValueAtQuantile(99)) * time.Microsecond
	}
	for set := 1; ; set++ {
		for range rounds {
			// Keep the total rate equal, or this would only compare CPU load.
			alone = append(alone, p99(s.Run(t, rate, 128, length, 0, 0)))
			r := s.Run(t, rate, 128, length, hot, 0)
			beside = append(beside, p99(r))
			require.InEpsilon(t, hot*rate*length.Seconds(), float64(r.Kinds[tiertest.HotLike].OK), 0.2, "the hot item was liked that often")
		}
		without, with := quantile(alone, 1.0/4), quantile(beside, 1.0/4)
		t.Logf("P99 of cold likes: %v alone, %v beside a hot item (%.2fx); rounds %v and %v", without, with, float64(with)/float64(without), alone, beside)
		if with <= 2*without+allowance {
			return
		}
		require.Less(t, set, sets, "cold likes take more than twice as long beside a hot item, and %v", allowance)
	}
}

// TestRowsWrittenPerLike: a like writes one edge, and
// its counter's row once per transaction, however many likes share that. The numbers
// are the server's own.
func TestRowsWrittenPerLike(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs Postgres")
	}
	tiertest.Case(t, 53)
	tiertest.Case(t, 54)
	const callers, each = 64, 50
	for name, item := range map[string]func(caller, i int) likes.ItemID{
		"hot":  func(int, int) likes.ItemID { return 1 },
		"cold": func(caller, i int) likes.ItemID { return likes.ItemID(1 + caller*each + i) },
		"one cold caller beside hot ones": func(caller, i int) likes.ItemID {
			if caller > 0 {
				return 1
			}
			return likes.ItemID(2 + i)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
			db, err := postgres.Open(t.Context(), postgres.Config{DSN: dsn, MaxConns: 6, StatementTimeout: 30 * time.Second})
			require.NoError(t, err)
			var transactions atomic.Int64
			s, err := tier1.Start(db, clock.New(1), tiers.Contract(tiers.Postgres), limits, writepath.Hooks{
				Flushed: func(string, int, time.Duration, error) { transactions.Add(1) },
			})
			require.NoError(t, err)
			failed := make(chan error, callers)
			for caller := range callers {
				go func() {
					for i := range each {
						r := s.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: likes.Edge{
							Counter: likes.Likes, User: likes.UserID(caller*each + i + 1), Item: likes.Item{Type: 1, ID: item(caller, i)},
						}}})[0]
						if r.Err != nil {
							failed <- r.Err
							return
						}
					}
					failed <- nil
				}()
			}
			for range callers {
				require.NoError(t, <-failed)
			}
			require.NoError(t, s.Close(t.Context()))
			require.NoError(t, db.Close())
			edges, counters := rowsWritten(t, dsn)
			const all = callers * each
			t.Logf("%d likes in %d transactions wrote %d rows of edges and %d of counters: %.3f rows a like",
				all, transactions.Load(), edges, counters, float64(edges+counters)/all)
			require.EqualValues(t, all, edges)
			if name == "cold" {
				require.EqualValues(t, all, counters)
				return
			}
			if name != "hot" {
				require.LessOrEqual(t, counters, each+transactions.Load(), "a hot item costs a cold like one more row at most")
				return
			}
			require.Equal(t, transactions.Load(), counters)
			require.Less(t, counters, int64(all/2), "likes of one item share transactions")
		})
	}
}

// rowsWritten returns how many rows have been inserted or updated, once all sessions have ended, which is when they
// publish their statistics (pg_stat_user_tables).
func rowsWritten(t *testing.T, dsn string) (edges, counters int64) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(context.Background())) }()
	require.Eventually(t, func() bool {
		var others int
		require.NoError(t, conn.QueryRow(t.Context(), `select
			(select count(*) from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()),
			(select n_tup_ins + n_tup_upd from pg_stat_user_tables where relname = 'edges'),
			(select n_tup_ins + n_tup_upd from pg_stat_user_tables where relname = 'counters')`).Scan(&others, &edges, &counters))
		return others == 0
	}, time.Minute, 10*time.Millisecond)
	return edges, counters
}
