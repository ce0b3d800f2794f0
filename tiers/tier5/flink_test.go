package tier5_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// randomEvents returns likes, saves, reactions and their removals out of order, with ties and repeats, and
// the counts that they come to.
func randomEvents(n int) ([]likes.Mutation, map[store.Key]int64) {
	rng, began := rand.New(rand.NewPCG(longtest.Seed(), 7)), time.Now().Add(-time.Hour)
	all, last := make([]likes.Mutation, n), map[likes.Edge]likes.Mutation{}
	for i := range all {
		m := op([]likes.Op{likes.Set, likes.Set, likes.Clear}[rng.IntN(3)], 1+rng.IntN(2000), 1+rng.IntN(25))
		if m.Fixed = likes.ClockAt(began.Add(time.Duration(rng.IntN(20))*time.Second), 0); rng.IntN(10) == 0 {
			m.Edge.Counter = []likes.Counter{likes.Saves, likes.ConfiguredCounter(10, false)}[rng.IntN(2)]
		}
		if i > 0 && rng.IntN(10) == 0 {
			m = all[rng.IntN(i)]
		}
		if old := last[m.Edge]; m.Fixed > old.Fixed || m.Fixed == old.Fixed && m.Op == likes.Clear {
			last[m.Edge] = m
		}
		all[i] = m
	}
	want := map[store.Key]int64{}
	for e, m := range last {
		if m.Op == likes.Set {
			want[store.Key{Counter: e.Counter, Item: e.Item}]++
		}
	}
	return all, want
}

// globalCounts returns the rows of the global counter store that are not 0.
func globalCounts(ctx context.Context, dsn string) (map[store.Key]int64, error) {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return nil, err
	}
	all, k, n := map[store.Key]int64{}, store.Key{}, int64(0)
	rows, _ := conn.Query(ctx, "select counter, item_type, item_id, count from like_counts where count != 0 and region = $1", names[0])
	_, err = pgx.ForEachRow(rows, []any{&k.Counter, &k.Item.Type, &k.Item.ID, &n}, func() error { all[k] = n; return nil })
	return all, errors.Join(err, conn.Close(ctx))
}

func TestFlinkAgreesWithTheAggregators(t *testing.T) {
	longtest.Only(t, "flink")
	dsn := containers.SharedPostgres(t).Database(t)
	f := newFederation(t, 1, fmt.Sprintf("{writer: flink, dsn: %q}", dsn))
	home, ctx := f.regions[0], t.Context()
	f.expect(t, 0, home, "schema", "up")
	f.serve(t, home, home.file)
	here, layout := home.instance(t), shard.Layout{Partitions: 8, Stripes: 4}
	size, _ := strconv.Atoi(os.Getenv("LIKECTL_TEST_EVENTS"))
	events, want := randomEvents(cmp.Or(size, 1_000_000))

	// Seeding repeats a like, which must not count twice.
	old := store.Key{Counter: likes.Likes, Item: post(oldItem)}
	home.apply(t, op(likes.Set, firstUser, oldItem))
	counts(t, 1, likes.Likes, oldItem, home)
	want[old] = 1
	require.Contains(t, f.expect(t, 0, home, "regions", "seed"), "appended 1 edge")
	got, err := globalCounts(ctx, dsn)
	require.NoError(t, err)
	require.Empty(t, got, "the aggregators leave the store to Flink")

	u, err := url.Parse(dsn)
	require.NoError(t, err)
	password, _ := u.User.Password()
	flink := containers.StartFlink(t)
	submit := func(state string) string {
		return flink.Submit(t, filepath.Join("..", "..", "configs", "flink"), "LIKECTL_REGION="+home.Name, "LIKECTL_KAFKA_ADDRS="+home.Kafka[0],
			"LIKECTL_KAFKA_TOPIC=likes-"+f.name, "GLOBAL_JDBC_URL=jdbc:postgresql://"+u.Host+u.Path, "PGUSER="+u.User.Username(), "PGPASSWORD="+password, "FLINK_STATE="+state)
	}
	start := func(state string) (path string) {
		said := submit(state)
		_, job, found := strings.Cut(said, "submitted job ")
		require.True(t, found, said)
		return "/jobs/" + strings.Fields(job)[0]
	}
	path := start("")
	var checkpoints struct {
		Counts struct{ Completed, Restored int }
		Latest struct {
			Completed struct {
				Path string `json:"external_path"`
			}
		}
	}
	await := func(what string, done func() bool) {
		require.NoError(t, fleet.Until(ctx, patience, func() error {
			if err := flink.Get(ctx, path+"/checkpoints", &checkpoints); err != nil || !done() {
				var failures any
				err = errors.Join(err, flink.Get(ctx, path+"/exceptions?maxExceptions=1", &failures))
				return errors.Join(err, fmt.Errorf("no %s: %+v; %.3000s", what, checkpoints, fmt.Sprint(failures)))
			}
			return nil
		}))
	}
	const parts = 4
	for i, some := range slices.Collect(slices.Chunk(events, len(events)/parts)) {
		require.NoError(t, logrecord.AppendTo(ctx, here.stores.Log, layout, some, nil))
		switch i {
		case 0:
			await("checkpoint", func() bool { return checkpoints.Counts.Completed > 0 })
		case 1:
			flink.KillTaskManager(t)
		case 2:
			await("recovery from a crash", func() bool { return checkpoints.Counts.Restored > 0 })
			await("count", func() bool { got, _ = globalCounts(ctx, dsn); return len(got) > 0 })
			require.NoError(t, flink.Cancel(ctx, path))
			await("cancellation", func() bool {
				var job struct{ State string }
				return flink.Get(ctx, path, &job) == nil && job.State == "CANCELED"
			})
			require.Contains(t, submit(""), "exit code 2")
			await("retained checkpoint", func() bool { return checkpoints.Latest.Completed.Path != "" })
			path = start(checkpoints.Latest.Completed.Path)
		}
		require.NoError(t, settle(ctx, here)) // part by part, since all would outlast its patience
	}
	await("recovery from a checkpoint", func() bool { return checkpoints.Counts.Restored > 0 })
	for k, n := range want {
		require.Equal(t, n, here.Service.Counts(ctx, k.Counter, []likes.Item{k.Item}, nil)[0].N)
	}
	_ = fleet.Until(ctx, patience, func() error { // the assertion below shows the difference
		if got, err = globalCounts(ctx, dsn); err == nil && !maps.Equal(got, want) {
			return errors.New("not yet")
		}
		return err
	})
	require.Equal(t, want, got)
	t.Logf("%d counts agree", len(want))
}
