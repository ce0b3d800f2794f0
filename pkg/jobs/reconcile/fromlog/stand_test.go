package fromlog_test

import (
	"context"
	"database/sql"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	_ "modernc.org/sqlite"

	"likectl/pkg/jobs/reconcile/fromlog"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlite"
	"likectl/testcontainers/suites/storetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	topic      = "likes"
	partitions = 4
	remembered = 24 * time.Hour
)

// log is one in memory, with its order in time.
type log struct{ *storetest.MemoryLog }

// Since implements [fromlog.Log].
func (l log) Since(ctx context.Context, t time.Time) ([]int64, error) {
	bounds, err := l.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	since := make([]int64, len(bounds))
	for p := range since {
		since[p] = bounds[p].End
		for _, r := range slices.Backward(l.Records(p)) {
			if !r.Time.Before(t.Truncate(time.Millisecond)) {
				since[p] = r.Offset
			}
		}
	}
	return since, nil
}

// stand is a log and a database, with a second connection for tampering.
type stand struct {
	t      testing.TB
	log    log
	db     *sqlite.Store
	raw    *sql.DB
	stores fromlog.Stores
	clock  likes.Clock
}

func newStand(t testing.TB) *stand {
	t.Helper()
	path := filepath.Join(t.TempDir(), "likes.db")
	db, err := sqlite.OpenCached(t.Context(), path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	raw, err := sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(10000)")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, raw.Close()) })
	s := &stand{t: t, log: log{storetest.NewMemoryLog(partitions)}, db: db, raw: raw, clock: likes.ClockAt(time.Now().Add(-time.Hour), 1)}
	s.stores = fromlog.Stores{Log: s.log, Topic: topic, Databases: []fromlog.Database{db}}
	return s
}

func edge(user, item int64) likes.Edge {
	return likes.Edge{Counter: likes.Likes, User: likes.UserID(user), Item: likes.Item{Type: 1, ID: likes.ItemID(item)}}
}

// append appends operations, each later than the one before.
func (s *stand) append(at time.Time, ms ...likes.Mutation) {
	s.t.Helper()
	parts := make([]store.Part, partitions)
	for p := range parts {
		parts[p].Partition = p
	}
	for _, m := range ms {
		if m.Op != likes.Add && m.Fixed == 0 {
			s.clock = s.clock.Next()
			m.Fixed = s.clock
		}
		p := shard.Partition(m.Edge.Item, partitions)
		parts[p].Records = append(parts[p].Records, store.Record{
			Time: at, Key: logrecord.AppendKey(nil, m.Edge.Item), Value: logrecord.Append(nil, logrecord.Of(m, likes.EventID{}, "post", 0)),
		})
	}
	s.log.Append(s.t.Context(), parts)
	for _, p := range parts {
		require.NoError(s.t, p.Err)
	}
}

func like(user, item int64) likes.Mutation {
	return likes.Mutation{Op: likes.Set, Edge: edge(user, item)}
}

func unlike(user, item int64) likes.Mutation {
	return likes.Mutation{Op: likes.Clear, Edge: edge(user, item)}
}

func view(item int64, n byte) likes.Mutation {
	e := edge(0, item)
	e.Counter = likes.Views
	return likes.Mutation{Op: likes.Add, Edge: e, Event: likes.EventID{n, 15: n}}
}

// apply acts as an aggregator, and applies the log in windows of a given size.
func (s *stand) apply() {
	s.t.Helper()
	require.NoError(s.t, s.aggregate(s.t.Context(), partitions, 1000))
}

func (s *stand) aggregate(ctx context.Context, parts, most int) error {
	shares, err := s.db.Lease(ctx, store.LeaseAsk{Topic: topic, Partitions: parts, Member: "a", TTL: time.Minute})
	if err != nil {
		return err
	}
	var folder fold.Folder
	var tally fold.Tally
	for _, share := range shares {
		rs := s.log.Records(share.Partition)
		for share.Next < int64(len(rs)) {
			to := min(share.Next+int64(most), int64(len(rs)))
			var ops, adds []likes.Mutation
			for _, r := range rs[share.Next:to] {
				e, err := logrecord.Parse(r.Value)
				switch {
				case err != nil: // a dead letter
				case e.Op == likes.Add:
					adds = append(adds, e.Mutation)
				default:
					ops = append(ops, e.Mutation)
				}
			}
			_, err := s.db.CommitWindow(ctx, store.Window{
				Topic: topic, TTL: time.Minute, Writes: folder.Replay(ops), Adds: tally.Fold(adds, time.Now()),
				Advances: []store.Advance{{Partition: share.Partition, Epoch: share.Epoch, From: share.Next, To: to}},
			})
			if err != nil {
				return err
			}
			share.Next = to
		}
	}
	return nil
}

// exec changes tables behind everybody's back.
func (s *stand) exec(statements ...string) {
	s.t.Helper()
	for _, text := range statements {
		_, err := s.raw.ExecContext(s.t.Context(), text)
		require.NoError(s.t, err)
	}
}

// tables returns all that is stored, but for the versions of counters.
func (s *stand) tables() (rows []string) {
	s.t.Helper()
	for _, query := range [...]string{
		"select 'edge', counter, item_type, item_id, user_id, clock, liked, liked_at from edges order by 2, 3, 4, 5",
		"select 'counter', counter, item_type, item_id, count, 0, 0, 0 from counters where count > 0 order by 2, 3, 4",
		"select 'event', counter, item_type, item_id, hex(event_id), 0, 0, 0 from tally_events order by 2, 3, 4, 5",
	} {
		rows = append(rows, s.query(query)...)
	}
	return rows
}

func (s *stand) query(text string) (rows []string) {
	s.t.Helper()
	r, err := s.raw.QueryContext(s.t.Context(), text)
	require.NoError(s.t, err)
	defer func() { require.NoError(s.t, r.Close()) }()
	for r.Next() {
		var c [8]string
		require.NoError(s.t, r.Scan(&c[0], &c[1], &c[2], &c[3], &c[4], &c[5], &c[6], &c[7]))
		rows = append(rows, strings.Join(c[:], " "))
	}
	require.NoError(s.t, r.Err())
	return rows
}

// same reports only the rows that changed, since the full list is too long to read.
func (s *stand) same(before []string) {
	s.t.Helper()
	now := s.tables()
	require.Len(s.t, now, len(before))
	for i := range now {
		require.Equal(s.t, before[i], now[i])
	}
}

func config() fromlog.Config {
	return fromlog.Config{PerSecond: fromlog.MaxPerSecond, Remembered: remembered}
}

// walk runs a walk.
func (s *stand) walk(c fromlog.Config) ([]fromlog.Difference, fromlog.Summary) {
	s.t.Helper()
	var all []fromlog.Difference
	w, err := fromlog.New(s.t.Context(), s.stores, c, func(d fromlog.Difference) error { all = append(all, d); return nil })
	require.NoError(s.t, err)
	sum, err := w.Run(s.t.Context())
	require.NoError(s.t, err)
	require.EqualValues(s.t, len(all), sum.Differences)
	done, total := w.Progress()
	require.Equal(s.t, total, done)
	return all, sum
}

// dry runs a walk that changes nothing.
func (s *stand) dry() ([]fromlog.Difference, fromlog.Summary) {
	s.t.Helper()
	before := s.tables()
	c := config()
	c.DryRun = true
	all, sum := s.walk(c)
	s.same(before)
	require.Zero(s.t, sum.Repaired)
	for _, d := range all {
		require.Equal(s.t, fromlog.Found, d.State)
	}
	return all, sum
}

// of returns the differences of a kind.
func of(kind fromlog.Kind, all []fromlog.Difference) (some []fromlog.Difference) {
	for _, d := range all {
		if d.Kind == kind {
			some = append(some, d)
		}
	}
	return some
}
