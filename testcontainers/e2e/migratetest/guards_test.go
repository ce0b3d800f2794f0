package migratetest

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/configtest"
	"likectl/testcontainers/support/longtest"
	"likectl/testcontainers/support/porttest"
)

// appendLike appends a like by user 1 to a topic with 4 partitions.
func appendLike(t *testing.T, topic string, item likes.ItemID) {
	c := configtest.Kafka(topic, containers.SharedKafka(t).Addr())
	c.Partitions, c.Replication, c.MinISR, c.Timeout = 4, 1, 1, time.Minute
	log, err := kafka.Open(t.Context(), c)
	require.NoError(t, err)
	like := likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: item}, User: 1}, Fixed: 1}
	require.NoError(t, logrecord.AppendTo(t.Context(), log, shard.Layout{Partitions: 4}, []likes.Mutation{like}, nil))
	require.NoError(t, log.Close())
}

func TestPlanRefusesAndChangesNothing(t *testing.T) {
	f := onServers(t, 2)
	good, err := os.ReadFile(f.config(3))
	require.NoError(t, err)
	nobody, err := porttest.Addr(t.Context())
	require.NoError(t, err)
	used := containers.SharedKafka(t).Topic(t, 4)
	appendLike(t, used, 1)
	other := containers.SharedPostgres(t).Database(t)
	_, err = postgres.SchemaUp(t.Context(), other)
	require.NoError(t, err)
	for want, change := range map[string][2]string{
		nobody:                          {containers.SharedRedis(t).Addr(), nobody},
		"is not empty":                  {"likes3-" + f.name, used},
		"is not the service's database": {f.dsn, other},
	} {
		bad := f.write("bad.yaml", strings.Replace(string(good), change[0], change[1], 1))
		require.Contains(t, f.migrate(1, "run", "--target", bad, "--execute"), want)
	}
	require.Contains(t, f.migrate(2, "plan", "--to", "3"), "--target FILE")
	require.Contains(t, f.migrate(2, "cutover", "--execute"), "no migration is under way")
	require.Contains(t, f.migrate(0, "run", f.to(3)...), "Nothing was changed")
	f.requireAt("none", 2)
}

// At night it goes through a pooler.
func TestFence(t *testing.T) {
	f := newFixture(t)
	server := containers.SharedPostgres(t)
	if f.dsn = newDatabase(t); longtest.Pick(false, true) {
		f.dsn = containers.StartPgBouncer(t, server.Addr(), 10).Through(t, f.dsn)
	}
	f.start(1)
	l := startLoad(f)
	missed, err := postgres.Open(t.Context(), postgres.Config{
		DSN: f.dsn, MaxConns: 1, StatementTimeout: time.Minute, AllowUnsafe: true, Writer: "1", Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, missed.Close()) }()
	write := func() error {
		w := store.Write{Edge: likes.Edge{Counter: likes.Saves, Item: likes.Item{Type: 1, ID: 1}, User: 1}, Clock: 1, LikedAt: time.Now()}
		return missed.Commit(t.Context(), store.Commit{Writes: []store.Write{w}}, make([]store.Written, 1))
	}
	f.do("start", f.to(2)...)
	require.NoError(t, write())

	// A wrong count holds the cutover up until it is repaired.
	require.NoError(t, f.sql(fmt.Sprintf("insert into counters (counter, item_type, item_id, count, version) values (1, 1, %d, 7, 1)", l.base+items+1)))
	require.Contains(t, f.migrate(4, "verify"), "the count is 7, but there are 0 edges")
	f.migrate(4, "cutover", "--execute")
	f.requireAt("prepared", 1)
	f.do("verify", "--repair")
	f.do("cutover")

	require.ErrorContains(t, write(), "closed this database to tier 1")
	// This is how the sessions of a release without migrations look.
	require.ErrorContains(t, f.sql("set local plan_cache_mode = force_generic_plan; set local enable_seqscan = off;"+
		"insert into counters select * from counters where false"), "upgrade this process")
	f.do("finish")

	// A restart with the old configuration serves the new tier and says what to change.
	l.crashes.Store(true)
	require.NoError(t, f.servers[1].Stop())
	require.NoError(t, f.servers[1].Start(t.Context()))
	log, err := f.servers[1].Log()
	require.NoError(t, err)
	require.Contains(t, log, "start likectl with `-c "+f.config(2))
	f.requireAt("finished", 2)
	l.finish()

	// Without the new file it does not start.
	require.NoError(t, f.servers[1].Stop())
	require.NoError(t, os.Remove(f.config(2)))
	out := f.likectl.Expect(t, 2, "serve", "-c", f.config(1), "--data", f.data(1), "--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0")
	require.Contains(t, out, "has been migrated to tier 2")
}

// Without a running server, the command does the work itself.
func TestStoppedService(t *testing.T) {
	f := embedded(t, 3)
	l := startLoad(f)
	l.more()
	l.traffic.Stop()
	require.NoError(t, f.servers[0].Kill()) // with likes in the log
	f.flags = []string{"--data", f.data(0), "--embedded", "-c", f.write("tier3.yaml", "tier: 3\n")}
	f.do("run", "--to", "1")
	require.NoError(t, f.servers[0].Start(t.Context()))
	l.settle()
	require.Equal(t, http.StatusOK, l.must(0, "POST", "/v1/like", l.body(edge{loyal, 0}), "").Status)
	require.Equal(t, 1, l.tier())
}
