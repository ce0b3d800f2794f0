package check

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/server"
	"likectl/cmd/internal/service"
	"likectl/migrate/planner"
	"likectl/pkg/access/auth"
	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/jobs/reconcile/fromlog"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/configtest"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		// pgx closes a broken connection in the background, for up to 15 s.
		goleak.IgnoreAnyFunction("github.com/jackc/pgx/v5/pgconn.(*PgConn).asyncClose.func1"))
}

const logPartitions = 8

// loggedService is a service at tier 3 on real servers: two Postgres, Kafka and Redis.
type loggedService struct {
	t     *testing.T
	file  string
	cfg   config.Config
	conns []*pgx.Conn
	log   *kafka.Log
	stop  func()
	clock atomic.Int64
}

func newService(t *testing.T) *loggedService {
	t.Helper()
	server, cache, broker := containers.SharedPostgres(t), containers.SharedRedis(t), containers.SharedKafka(t)
	s := &loggedService{t: t, file: filepath.Join(t.TempDir(), "tier3.yaml")}
	var clusters []string
	for _, slots := range []string{"0-127", "128-255"} {
		dsn := server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
		clusters = append(clusters, fmt.Sprintf("    - {dsn: %q, slots: %q}", dsn, slots))
		conn, err := pgx.Connect(t.Context(), dsn)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close(context.Background()) })
		s.conns = append(s.conns, conn)
	}
	topic := "t-" + likes.NewEventID(time.Now()).String()
	text := fmt.Sprintf(`
tier: 3
roles: [api, aggregator]
data: %q
listen: 127.0.0.1:0
admin_listen: 127.0.0.1:0
postgres:
  max_conns: 16
  clusters:
%s
redis: {addrs: [%q]}
kafka: {addrs: [%q], topic: %s, dead_letter_topic: %s-dead, partitions: %d, replication: 1, min_isr: 1, timeout: 30s}
`, filepath.Join(t.TempDir(), "data"), strings.Join(clusters, "\n"), cache.Addr(), broker.Addr(), topic, topic, logPartitions)
	require.NoError(t, os.WriteFile(s.file, []byte(text), 0o600))
	var err error
	s.cfg, err = config.Load(s.file, nil)
	require.NoError(t, err)
	s.start()
	c := configtest.Kafka(topic, broker.Addr())
	c.Partitions, c.Create, c.Timeout = logPartitions, false, 30*time.Second // the machine may be busy
	s.log, err = kafka.Open(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.log.Close()) })
	s.clock.Store(int64(likes.ClockAt(time.Now().Add(-time.Hour), 1)))
	return s
}

// start starts the instance, which applies the log, until stop.
func (s *loggedService) start() {
	s.t.Helper()
	server, err := server.Open(s.t.Context(), s.cfg, slog.New(slog.DiscardHandler), false)
	require.NoError(s.t, err)
	ctx, stop := context.WithCancel(context.WithoutCancel(s.t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(ctx) }()
	s.stop = func() {
		stop()
		require.NoError(s.t, <-ended)
		s.stop = func() {}
	}
	s.t.Cleanup(func() { s.stop() })
}

// append appends operations to the log.
func (s *loggedService) append(ms ...likes.Mutation) error {
	parts := make([]store.Part, logPartitions)
	for p := range parts {
		parts[p].Partition = p
	}
	for _, m := range ms {
		id := likes.NewEventID(time.Now())
		if m.Op != likes.Add {
			m.Fixed = likes.Clock(s.clock.Add(1 << 12))
		}
		p := &parts[shard.Partition(m.Edge.Item, logPartitions)]
		p.Records = append(p.Records, store.Record{
			Time: time.Now(), Key: logrecord.AppendKey(nil, m.Edge.Item), Value: logrecord.Append(nil, logrecord.Of(m, id, "post", 0)),
		})
	}
	return retry.Do(s.t.Context(), func() error {
		s.log.Append(s.t.Context(), parts)
		var failed error
		for p := range parts {
			if err := parts[p].Err; err != nil {
				failed = err
			} else {
				parts[p].Records = nil
			}
		}
		return failed
	})
}

// some returns n operations, of 50 items and 100 users: likes and unlikes, saves and views.
func some(from, n int) (ms []likes.Mutation) {
	for i := from; i < from+n; i++ {
		e := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(1 + i%50)}, User: likes.UserID(1 + i/50%100)}
		m := likes.Mutation{Op: likes.Set, Edge: e}
		switch i % 7 {
		case 3:
			m.Op = likes.Clear
		case 4:
			m.Edge.Counter = likes.Saves
		case 5:
			m.Op, m.Edge.Counter, m.Edge.User, m.Event = likes.Add, likes.Views, 0, likes.NewEventID(time.Now())
		}
		ms = append(ms, m)
	}
	return ms
}

// exec changes rows in both databases and returns how many.
func (s *loggedService) exec(statement string) (n int64) {
	s.t.Helper()
	for _, conn := range s.conns {
		tag, err := conn.Exec(s.t.Context(), statement)
		require.NoError(s.t, err, statement)
		n += tag.RowsAffected()
	}
	return n
}

// int adds up a number of both databases.
func (s *loggedService) int(query string) (sum int64) {
	s.t.Helper()
	for _, conn := range s.conns {
		var n int64
		require.NoError(s.t, conn.QueryRow(s.t.Context(), query).Scan(&n), query)
		sum += n
	}
	return sum
}

// tables returns all that is stored, in text.
func (s *loggedService) tables() (rows []string) {
	s.t.Helper()
	for _, query := range []string{
		"select concat_ws(' ', counter, item_id, user_id, clock, liked, liked_at) from edges order by counter, item_type, item_id, user_id",
		"select concat_ws(' ', counter, item_id, count) from counters where count <> 0 order by counter, item_type, item_id",
		"select concat_ws(' ', counter, item_id, event_id) from tally_events order by event_id",
	} {
		for _, conn := range s.conns {
			found, err := conn.Query(s.t.Context(), query)
			require.NoError(s.t, err)
			some, err := pgx.CollectRows(found, pgx.RowTo[string])
			require.NoError(s.t, err)
			rows = append(rows, some...)
		}
	}
	return rows
}

// same reports only the rows that changed, since the full list is too long to read.
func (s *loggedService) same(before []string) {
	s.t.Helper()
	now := s.tables()
	require.Len(s.t, now, len(before))
	for i := range now {
		require.Equal(s.t, before[i], now[i])
	}
}

// report is what the command prints as JSON.
type report struct {
	Differences []differenceLine
	summaryLine
}

func (s *loggedService) reconcile(code int, args ...string) (r report) {
	s.t.Helper()
	out, got, err := execute(s.t, append([]string{"--from-log", "-o", "json", "-c", s.file}, args...)...)
	require.Equal(s.t, code, got, "%v: %s", err, out)
	require.NoError(s.t, json.Unmarshal([]byte(out), &r), out)
	require.Len(s.t, r.Differences, int(r.Found))
	return r
}

// settled waits until all of the log is applied.
func (s *loggedService) settled() {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		bounds, err := s.log.Bounds(s.t.Context())
		require.NoError(s.t, err)
		var end int64
		for _, b := range bounds {
			end += b.End
		}
		return s.int(fmt.Sprintf("select coalesce(sum(next), 0)::bigint from likectl_log where partition < %d", logPartitions)) == 2*end
	}, 2*time.Minute, 20*time.Millisecond)
}

const drifts = `
select count(*) from counters c where counter in (1, 4) and count <> (
	select count(*) from edges e where e.counter = c.counter and e.item_type = c.item_type and e.item_id = c.item_id and liked)`

func TestFromLog(t *testing.T) {
	s := newService(t)
	require.NoError(t, s.append(some(0, 5000)...))

	// Under traffic nothing seems lost.
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		pacer := pace.New(2000)
		for n := 5000; pacer.Wait(ctx, 100) == nil; n += 100 {
			if err := s.append(some(n, 100)...); err != nil {
				ended <- err
				return
			}
		}
		ended <- nil
	}()
	for n := range 4 {
		args := []string{"--dry-run"}
		if n%2 == 1 {
			args = nil
		}
		r := s.reconcile(cli.OK, args...)
		require.Zero(t, r.Found, "%+v", r.Differences)
		require.True(t, r.Complete)
	}
	stop()
	require.NoError(t, <-ended)
	s.settled()
	r := s.reconcile(cli.OK, "--dry-run")
	require.Zero(t, r.Ahead)
	require.Greater(t, r.Records, int64(5000))
	require.Equal(t, s.int("select count(*) from tally_events"), r.Events)
	require.Zero(t, r.Unreadable+r.Forgotten+r.Expired+r.Gaps+r.Lost+r.Erased)

	// Losses of all kinds, and all of them.
	before := s.tables()
	lost := s.exec("delete from edges where user_id % 7 = 1") +
		s.exec("update edges set clock = 4096, liked = not liked where user_id % 11 = 2 and user_id % 7 <> 1")
	views := s.exec("delete from tally_events where item_id % 5 = 1")
	s.exec("update counters c set count = (select count(*) from tally_events e where e.counter = c.counter and e.item_type = c.item_type and e.item_id = c.item_id) where counter not in (1, 4)")
	s.exec("update counters set count = count + 1 where item_id % 5 = 2 and counter = 1")
	wrong := s.int(drifts)
	require.Positive(t, lost)
	require.Positive(t, views)
	require.Positive(t, wrong)
	broken := s.tables()
	r = s.reconcile(cli.Difference, "--dry-run")
	s.same(broken)
	kinds := map[string]int64{}
	for _, d := range r.Differences {
		kinds[d.Kind]++
		require.Equal(t, fromlog.Found.String(), d.State)
	}
	require.Equal(t, map[string]int64{"edge": lost, "event": views, "counter": wrong}, kinds)
	require.Zero(t, r.Repaired)
	r = s.reconcile(cli.OK)
	require.Equal(t, lost+views+wrong, r.Found)
	require.Equal(t, r.Found, r.Repaired)
	s.same(before)
	r = s.reconcile(cli.OK)
	require.Zero(t, r.Found)
	s.same(before)

	s.rewinds(before)
	s.badInput()
}

// rewinds: the aggregators that run give all of it back.
func (s *loggedService) rewinds(before []string) {
	t := s.t
	s.exec("delete from edges where user_id % 7 = 1")
	s.exec("update counters c set count = (select count(*) from edges e where e.counter = c.counter and e.item_type = c.item_type and e.item_id = c.item_id and liked) where counter in (1, 4)")
	broken := s.tables()
	out, code, err := execute(t, "--from-log", "--rewind", "--dry-run", "-c", s.file)
	require.NoError(t, err)
	require.Zero(t, code)
	require.Contains(t, out, "would be applied again; nothing was changed (dry run)")
	s.same(broken)

	out, _, err = execute(t, "--from-log", "--rewind", "--since", "1h", "-c", s.file, "-o", "json")
	require.NoError(t, err)
	var got struct {
		Rewound          []rewoundLine
		Records, Applied int64
		Complete, Waited bool
	}
	require.NoError(t, json.Unmarshal([]byte(out), &got), out)
	require.Len(t, got.Rewound, 2*logPartitions)
	require.True(t, got.Complete && got.Waited)
	require.Equal(t, got.Records, got.Applied)
	s.same(before)

	out, _, err = execute(t, "--from-log", "--rewind", "--no-wait", "--partitions", "0-2", "-c", s.file)
	require.NoError(t, err)
	require.Contains(t, out, "to be applied again by the aggregators")
	s.settled()
	s.same(before)
}

// badInput: wrong usage changes nothing.
func (s *loggedService) badInput() {
	t := s.t
	s.stop() // makes leftovers visible
	s.exec("delete from edges where user_id = 1")
	broken, offsets := s.tables(), s.int("select sum(next)::bigint from likectl_log")
	for _, c := range []struct{ want, args string }{
		{"--from-log and --since go through the log", "--all"},
		{"--from-log and --since go through the log", "--item post:1"},
		{"--from-log and --admin exclude each other", "--admin http://127.0.0.1:1"},
		{"--since yesterday: want a time such as", "--since yesterday"},
		{"--since 2999-01-01T00:00:00Z is in the future", "--since 2999-01-01T00:00:00Z"},
		{"is not before --until", "--since 1h --until 2h"},
		{"--until 5: want a time", "--until 5"},
		{`"x" is not a partition`, "--partitions x"},
		{`"" is not a partition`, "--partitions 1,"},
		{`"7-3" is not a partition`, "--partitions 7-3"},
		{`"4096" is not a partition`, "--partitions 4096"},
		{`"1-3" is named twice`, "--partitions 2,1-3"},
		{"partition 8: the log has partitions 0 to 7", "--partitions 8"},
		{"partition 8: the log has partitions 0 to 7", "--rewind --partitions 8"},
		{"--no-wait goes with --rewind", "--no-wait"},
		{"--rewind and --until exclude each other", "--rewind --until 1h"},
		{"--max-rate is 0", "--max-rate 0"},
	} {
		args := append([]string{"--from-log", "-c", s.file}, strings.Fields(c.args)...)
		_, code, err := execute(t, args...)
		require.ErrorContains(t, err, c.want, c.args)
		require.Equal(t, cli.Usage, code, c.args)
	}
	for env, want := range map[string]string{"LIKECTL_KAFKA_TOPIC": `not of "16"`, "LIKECTL_KAFKA_PARTITIONS": "has 8 partitions, want 16"} {
		t.Run(env, func(t *testing.T) {
			t.Setenv(env, "16")
			_, code, err := execute(t, "--from-log", "-c", s.file)
			require.ErrorContains(t, err, want)
			require.Equal(t, cli.Usage, code)
		})
	}
	s.same(broken)
	require.Equal(t, offsets, s.int("select sum(next)::bigint from likectl_log"))
	r := s.reconcile(cli.Difference, "--dry-run")
	require.Positive(t, r.Found, "without a running server, too")
}

func TestFromLogFollowsAMigration(t *testing.T) {
	cfg := config.Default()
	cfg.Tier, cfg.Embedded = 3, true
	cfg.Data, cfg.Listen, cfg.AdminListen = filepath.Join(t.TempDir(), "data"), "127.0.0.1:0", "127.0.0.1:0"
	s := &loggedService{t: t, cfg: cfg}
	s.start()
	s.stop()
	record := fmt.Appendf(nil, `{"step":"finished","route":[{"tier":2,"embedded":true},{"tier":3,"embedded":true,"topic":%q}]}`, cfg.Kafka.Topic)
	require.NoError(t, os.WriteFile(planner.RecordIn(cfg.Data), record, 0o600))
	_, _, err := execute(t, "--from-log", "--data", cfg.Data)
	require.NoError(t, err)
}

// TestFromLogNeedsALog: other tiers have none, and other flags no log.
func TestFromLogNeedsALog(t *testing.T) {
	data := t.TempDir()
	require.NoError(t, open1(t, data).Close(t.Context()))
	_, code, err := execute(t, "--from-log", "--data", data)
	require.ErrorContains(t, err, "tier 1 has no log")
	require.Equal(t, cli.Usage, code)
	for _, flag := range []string{"--until=1h", "--partitions=1", "--rewind", "--no-wait"} {
		_, code, err := execute(t, "--dry-run", "--data", data, flag)
		require.ErrorContains(t, err, "goes with --from-log", flag)
		require.Equal(t, cli.Usage, code)
	}
}

// TestFromLogInOneProcess: an embedded tier 3 can be compared with its log after it has stopped.
func TestFromLogInOneProcess(t *testing.T) {
	data, file := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "tier3.yaml")
	text := fmt.Sprintf("tier: 3\nembedded: true\ndata: %q\nlisten: 127.0.0.1:0\nadmin_listen: 127.0.0.1:0\n", data)
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	cfg, err := config.Load(file, nil)
	require.NoError(t, err)
	server, err := server.Open(t.Context(), cfg, slog.New(slog.DiscardHandler), false)
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(ctx) }()
	minter, err := service.Minter(cfg)
	require.NoError(t, err)
	token, err := minter.Mint(1, auth.User, time.Minute)
	require.NoError(t, err)
	call := func(method, path, body string) (int, string) {
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+server.Addr()+path, strings.NewReader(body))
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode, string(text)
	}
	status, answer := call(http.MethodPost, "/v1/like", `{"item_id":"1","item_type":"post"}`)
	// A busy machine may answer a like before it knows its count.
	require.Contains(t, []int{http.StatusOK, http.StatusAccepted}, status, answer)
	require.Eventually(t, func() bool {
		_, answer := call(http.MethodGet, "/v1/count?item_id=1&item_type=post", "")
		return strings.Contains(answer, `"likes":1`)
	}, time.Minute, 20*time.Millisecond)
	http.DefaultClient.CloseIdleConnections()
	stop()
	require.NoError(t, <-ended)

	damage(t, data, "delete from edges", "update counters set count = 0")
	out, code, err := execute(t, "--from-log", "--dry-run", "-c", file)
	require.Equal(t, cli.Difference, code)
	require.ErrorContains(t, err, "1 difference; nothing was changed, repair them without --dry-run")
	require.Regexp(t, `(?m)^KIND +COUNTER +ITEM +USER +LOG +STORED +WHERE +STATE$`, out)
	require.Regexp(t, `(?m)^edge +likes +post:1 +1 +on  20\S+Z +none +\d+:0 +differs$`, out)
	require.Regexp(t, `(?m)^1 record read in \S+ s \(\d+/s\), 1 edge, 0 events and 1 counter compared: 1 difference; nothing was changed \(dry run\)$`, out)
	out, _, err = execute(t, "--from-log", "-c", file, "--until", "1h")
	require.NoError(t, err)
	require.Contains(t, out, "there is nothing to compare")
	out, _, err = execute(t, "--from-log", "-c", file, "--since", "1h")
	require.NoError(t, err)
	require.Contains(t, out, "1 difference, 1 repaired")
	out, _, err = execute(t, "--from-log", "-c", file)
	require.NoError(t, err)
	require.Contains(t, out, "1 counter compared: all of it is there")
	out, _, err = execute(t, "--from-log", "--rewind", "--no-wait", "-c", file)
	require.NoError(t, err)
	require.Contains(t, out, "1 record of 1 partition to be applied again")
	out, _, err = execute(t, "--from-log", "-c", file)
	require.NoError(t, err)
	require.Contains(t, out, "there is nothing to compare")
	require.Contains(t, out, "1 record beyond what a database has applied: nothing is expected of these yet")
}
