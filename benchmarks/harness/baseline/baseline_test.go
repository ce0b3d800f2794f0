package baseline

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/benchmarks/harness/runner"
	"likectl/testcontainers/support/longtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// servers opens the Postgres server of a test.
func servers(t *testing.T) *Postgres {
	t.Helper()
	longtest.Only(t, "benchmarks")
	pg, err := OpenPostgres(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, pg.Close()) })
	return pg
}

// sampled measures for a second, or longer on a slow machine. Short samples are unreliable, because CPU time comes in
// ticks and each round adds a few flushes.
func sampled(measure func(time.Duration) (runner.Sample, error)) (runner.Sample, error) {
	const enough, longest = 200, 16 * time.Second
	for d := time.Second; ; d *= 2 {
		s, err := measure(d)
		if err != nil && !errors.Is(err, errNoTime) {
			return s, err
		}
		full := s.Done >= enough && s.Rate > 0
		for _, used := range s.CPU {
			full = full && used > 0
		}
		if full || d >= longest {
			return s, err
		}
	}
}

func TestSystemsOnPostgres(t *testing.T) {
	pg := servers(t)
	all, err := pg.Durability(t.Context())
	require.NoError(t, err)
	require.Contains(t, all, Setting{"Postgres", "fsync", "on"})
	for _, s := range []Scheme{TwoStatements(), OneStatement(), Triggers(), Recount()} {
		for _, traffic := range []runner.Traffic{runner.Hot, runner.Uniform, runner.Zipf, runner.Spread} {
			got, err := sampled(func(d time.Duration) (runner.Sample, error) { return pg.Pgbench(t.Context(), s, traffic, 4, d) })
			require.NoError(t, err, s.name)
			require.Positive(t, got.Rate, s.name)
			require.Positive(t, got.CPU[runner.Client], s.name)
			require.Positive(t, got.CPU[runner.Database], s.name)
			require.Greater(t, got.WAL, 100.0, s.name)
			if traffic == runner.Hot && s.name == TwoStatements().name {
				require.InDelta(t, 1, got.Syncs, 0.1, "the row's lock is held while the log is flushed: a like each")
			}
		}
	}
}

// A number is published only if counts, edges and answers agree.
func TestOneWrongCountFailsTheRound(t *testing.T) {
	pg := servers(t)
	s := TwoStatements()
	for _, c := range []struct{ harm, want string }{
		{"update counters set like_count = like_count + 1 where item_id = 2", "1 counts differ from their edges: 4 counted, 3 edges"},
		{"update counters set like_count = 3 - like_count", "2 counts differ from their edges: 3 counted, 3 edges"},
		{"insert into counters values (7, 1, 1)", "1 counts differ from their edges: 4 counted, 3 edges"},
		{"delete from user_likes where item_id = 2", "1 counts differ from their edges: 3 counted, 1 edges"},
		{"delete from user_likes where item_id = 2; delete from counters where item_id = 2", "3 likes were acknowledged and 0 had no good answer, but there are 1 edges"},
		{"insert into user_likes (user_id, item_id, item_type) values (9, 9, 1); insert into counters values (9, 1, 1)", "but there are 4 edges"},
	} {
		_, err := pg.Round(t.Context(), s, func(name string) (runner.Sample, int64, error) {
			return runner.Sample{Done: 3}, 0, pg.On(t.Context(), name, func(conn *pgx.Conn) error {
				_, err := conn.Exec(t.Context(), `insert into user_likes (user_id, item_id, item_type) values (1, 1, 1), (1, 2, 1), (2, 2, 1);
					insert into counters values (1, 1, 1), (2, 1, 2);`+c.harm)
				return err
			})
		})
		require.ErrorContains(t, err, c.want, c.harm)
	}
}

func TestOneWrongCountInRedisFailsTheRound(t *testing.T) {
	longtest.Only(t, "benchmarks")
	r, err := OpenRedis(t.Context(), "always")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	_, err = r.Durability(t.Context(), "always")
	require.NoError(t, err)
	_, err = r.Durability(t.Context(), "everysec")
	require.ErrorContains(t, err, `appendfsync is "always", want "everysec"`)

	got, err := sampled(func(d time.Duration) (runner.Sample, error) { return r.Direct(t.Context(), runner.Zipf, 16, d) })
	require.NoError(t, err)
	require.Positive(t, got.Rate)
	require.Positive(t, got.CPU[runner.Database])
	_, err = r.Round(t.Context(), func(c *redis.Client) (runner.Sample, int64, error) {
		for user := range int64(3) {
			if _, err := RedisLike(t.Context(), c, 1, user); err != nil {
				return runner.Sample{}, 0, err
			}
		}
		return runner.Sample{Done: 3}, 0, c.Incr(t.Context(), "n:1").Err()
	})
	require.ErrorContains(t, err, "1 counts differ from their edges: 4 counted, 3 edges")
}

func TestParsePgbench(t *testing.T) {
	const text = `number of transactions actually processed: 2000
number of failed transactions: 0 (0.000%)
latency average = 1.500 ms
initial connection time = 9.1 ms
tps = 1033.5 (without initial connection time)
0m0.010000s 0m0.020000s
0m0.150000s 1m0.050000s
`
	s, err := parsePgbench(text)
	require.NoError(t, err)
	require.InDelta(t, 1033.5, s.Rate, 0)
	require.Equal(t, int64(2000), s.Done)
	require.InDelta(t, 60.2e6/2000, s.CPU[runner.Client], 0.001, "of the children, in the last line")
	require.InDelta(t, 1.5, s.Extra["mean_ms"], 0)
	for old, want := range map[string]string{
		"transactions: 0":    "1 transactions of pgbench failed",
		"processed: 2000":    "no time for a single transaction",
		"tps = 1033.5":       "pgbench printed no",
		"0m0.150000s 1m0.05": "pgbench printed no",
	} {
		now := strings.NewReplacer("0", "1").Replace(old)
		switch old {
		case "processed: 2000":
			now = "processed: 0"
		case "tps = 1033.5", "0m0.150000s 1m0.05":
			now = ""
		}
		_, err := parsePgbench(strings.Replace(text, old, now, 1))
		require.ErrorContains(t, err, want)
	}
}
