package slots_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/longtest"
)

func TestMain(m *testing.M) { containers.Main(m) }

const (
	topic          = "likes"
	source, target = 1, 2
	// tier3 and tier4 are numbers of stripes.
	tier3, tier4 = 0, 1
)

// scene is a move of all slots between two real databases. The test does the work of the source's aggregator.
type scene struct {
	*slots.Mover
	t      *testing.T
	dsns   []string
	conns  []*pgx.Conn
	stores []*postgres.Store
	log    *storetest.MemoryLog
	next   int64
}

// newScene stores a view count and a like for each item.
func newScene(t *testing.T, stripes, items int) *scene {
	s := &scene{t: t, log: storetest.NewMemoryLog(1), stores: make([]*postgres.Store, 3)}
	s.Mover = &slots.Mover{
		Databases: make([]slots.Database, 3), Log: s.log, Topic: topic, Stripes: stripes, MaxFrozen: 1_000_000, Settle: time.Millisecond,
		Warn: func(err error) { require.NoError(t, err) },
	}
	home := shard.Map{}.With(allSlots(t), source)
	for n := range s.stores {
		dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
		conn, err := pgx.Connect(t.Context(), dsn)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, errors.Join(conn.Close(context.Background()), s.stores[n].Close())) })
		s.dsns, s.conns = append(s.dsns, dsn), append(s.conns, conn)
		s.open(n, dsn)
		_, err = s.stores[n].PlaceSlots(t.Context(), store.Placing{Map: store.SlotMap{Version: 1, Home: home, Cluster: n}})
		require.NoError(t, err)
	}
	s.First = s.stores[0]
	each := fmt.Sprintf(" from generate_series(1, %d) i", items)
	s.exec(source, "insert into likectl_log (topic, partition) values ('likes', 0); insert into counters select i, 5, 1, 2, 1"+each)
	if stripes == tier3 {
		s.exec(source, "insert into counters select i, 1, 1, 1, 1"+each+"; insert into edges select i, 1, 9, now(), 1, 1, true, false"+each)
	} else {
		s.exec(source, "insert into edge_counts (item_id, count, changes, counter, item_type, shard) select i, 1, 1, 1, 1, 0"+each)
	}
	return s
}

func allSlots(t *testing.T) shard.Set {
	set, err := shard.ParseSet("0-255")
	require.NoError(t, err)
	return set
}

func (s *scene) open(n int, dsn string) {
	db, err := postgres.Open(s.t.Context(), postgres.Config{DSN: dsn, MaxConns: 4, Writers: 1, StatementTimeout: time.Minute})
	require.NoError(s.t, err)
	s.stores[n], s.Databases[n] = db, db
}

func (s *scene) exec(database int, sql string) {
	s.t.Helper()
	_, err := s.conns[database].Exec(s.t.Context(), sql)
	require.NoError(s.t, err)
}

func (s *scene) number(database int, sql string) (n int) {
	s.t.Helper()
	require.NoError(s.t, s.conns[database].QueryRow(s.t.Context(), sql).Scan(&n))
	return n
}

// like logs a user's like and a view of each of the first items, and counts them in the source database.
func (s *scene) like(items int) {
	const user = 2
	ctx, now := s.t.Context(), time.Now().Truncate(time.Millisecond)
	var records []store.Record
	var writes []store.Write
	for id := range likes.ItemID(items) {
		edge := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: id + 1}, User: user}
		like := likes.Mutation{Op: likes.Set, Edge: edge, Fixed: likes.ClockAt(now, 1), LikedAt: now}
		view := likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: edge.Item}, Event: likes.NewEventID(now)}
		for _, m := range []likes.Mutation{like, view} {
			value := logrecord.Append(nil, logrecord.Of(m, likes.NewEventID(now), "post", 0))
			records = append(records, store.Record{Time: now, Key: logrecord.AppendKey(nil, edge.Item), Value: value})
		}
		writes = append(writes, store.Write{Edge: edge, Liked: true, Clock: like.Fixed, LikedAt: now})
	}
	s.log.Append(ctx, []store.Part{{Records: records}})
	s.next += int64(len(records))
	if s.Stripes == tier3 {
		require.NoError(s.t, s.stores[source].Commit(ctx, store.Commit{Replay: true, Writes: writes}, make([]store.Written, items)))
	}
	s.exec(source, fmt.Sprintf(`update counters set count = count + 1 where counter = 2 and item_id <= %[1]d;
		update edge_counts set count = count + 1, changes = changes + 1 where item_id <= %[1]d;
		update likectl_log set next = %[2]d`, items, s.next))
}

// move runs the move, and calls beforePause between the comparison of all rows and the freeze.
func (s *scene) move(beforePause func()) (slots.Report, error) {
	s.Say = func(p slots.Phase, _ *slots.Record) {
		if p == slots.Freeze {
			beforePause()
		}
	}
	reports, err := s.Move(s.t.Context(), slots.Want{Slots: allSlots(s.t), Target: target})
	if err != nil {
		return slots.Report{}, err
	}
	return reports[0], nil
}

func (s *scene) requireEqualCounts() {
	s.t.Helper()
	const checksum = `select sum(hashtext(concat_ws(' ', counter, item_id, count)))
		from (select counter, item_id, count from counters union all select counter, item_id, sum(count) from edge_counts group by 1, 2) c`
	require.Equal(s.t, s.number(source, checksum), s.number(target, checksum))
}

func (s *scene) requireNoWatch() {
	s.t.Helper()
	for n := range s.conns {
		require.Zero(s.t, s.number(n, `select (select count(*) from pg_class where relname = 'likectl_moving')
			+ (select count(*) from pg_proc where proname = 'likectl_note_moving')`))
	}
}

// keptWatch keeps the list of changed counters, and so its statistics.
type keptWatch struct{ *postgres.Store }

func (keptWatch) UnwatchCounters(context.Context) error { return nil }

// rowsRead returns how many rows the source and target databases have read so far, by their own count.
func (s *scene) rowsRead() (rows int) {
	for _, n := range []int{source, target} {
		require.NoError(s.t, s.stores[n].Close()) // a session reports its statistics when it ends
		s.exec(n, "select pg_stat_force_next_flush()")
		require.Eventually(s.t, func() bool {
			return s.number(n, "select count(*) from pg_stat_activity where datname = current_database()") == 1
		}, time.Minute, 10*time.Millisecond)
		rows += s.number(n, "select (select sum(seq_tup_read) from pg_stat_user_tables)::int + (select sum(idx_tup_read) from pg_stat_user_indexes)::int")
		s.open(n, s.dsns[n])
		s.Databases[n] = keptWatch{s.stores[n]}
	}
	return rows
}

func TestThePauseReadsOnlyChangedRows(t *testing.T) {
	t.Parallel()
	const changed = 20
	for name, stripes := range map[string]int{"tier 3": tier3, "tier 4": tier4} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rowsInPause := func(items int) int {
				s := newScene(t, stripes, items)
				var before int
				report, err := s.move(func() {
					s.like(changed)
					before = s.rowsRead()
				})
				require.NoError(t, err)
				rows := s.rowsRead() - before
				s.requireEqualCounts()
				require.EqualValues(t, 2*items, report.Counters)
				require.Positive(t, report.Rechecked)
				return rows
			}
			items := longtest.Pick(250, 10_000)
			few, many := rowsInPause(items), rowsInPause(10*items)
			t.Logf("rows read in the pause: %d with %d items, %d with ten times as many", few, items, many)
			require.Greater(t, few, changed)
			require.LessOrEqual(t, many, few*3/2)
		})
	}
}

func TestADifferenceIsFoundWheneverItAppears(t *testing.T) {
	t.Parallel()
	s := newScene(t, tier3, 50)
	requireDifference := func(what string, beforePause func()) {
		t.Helper()
		_, err := s.move(beforePause)
		var differs *slots.DifferenceError
		require.ErrorAs(t, err, &differs)
		require.Len(t, differs.Differences, 1)
		require.Equal(t, what, differs.Differences[0].What)
		require.Contains(t, differs.Differences[0].First, "item_id=7")
		s.requireNoWatch()
	}
	drift := func(database, by int) {
		s.exec(database, fmt.Sprintf("update counters set count = count + %d where counter = 1 and item_id = 7", by))
	}

	drift(source, 1)
	requireDifference("counters", func() {})
	drift(source, -1)
	for _, database := range []int{source, target} {
		requireDifference("counters", func() { drift(database, 1) })
		drift(database, -1)
	}
	requireDifference("counters", func() { s.exec(target, "delete from counters where counter = 1 and item_id = 7") })
	s.exec(target, "insert into counters values (7, 1, 1, 1, 1)")

	s.exec(target, "insert into edges values (7, 99, 9, now(), 1, 1, false, false)")
	requireDifference("registers", func() {})
	s.exec(target, "delete from edges where user_id = 99")
	requireDifference("registers", func() { // the source's aggregator stores another state than the log has
		s.like(10)
		s.exec(source, "update edges set clock = clock + 1 where item_id = 7 and user_id = 2")
	})

	_, err := s.move(func() {})
	require.NoError(t, err)
	s.requireEqualCounts()
	s.requireNoWatch()
}

// A repair or a resharding is not in the log.
func TestACountThatIsRewrittenBeforeThePauseMoves(t *testing.T) {
	t.Parallel()
	s := newScene(t, tier4, 50)
	_, err := s.move(func() {
		key := store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 7}}
		require.NoError(t, s.stores[source].Reshape(t.Context(), key, func(shape *store.Shape) (bool, error) {
			shape.N, shape.Shards = 40, 1
			return true, nil
		}))
		s.exec(source, "delete from edge_counts where item_id = 8; update counters set count = 77 where item_id = 9")
	})
	require.NoError(t, err)
	require.Equal(t, 40, s.number(target, "select sum(count) from edge_counts where item_id = 7"))
	s.requireEqualCounts()
}

func TestAListThatMayHaveMissedAChangeIsNotTrusted(t *testing.T) {
	t.Parallel()
	s := newScene(t, tier4, 50)
	const change = "update counters set count = count + 1 where item_id = 9; "
	for _, unlisted := range []string{
		change + "truncate likectl_moving", // as a crash or failover does
		"alter table counters disable trigger likectl_moving; " + change + "alter table counters enable always trigger likectl_moving",
	} {
		_, err := s.move(func() { s.exec(source, unlisted) })
		require.ErrorIs(t, err, likes.ErrFenced)
	}
	_, err := s.move(func() {})
	require.NoError(t, err)
	s.requireEqualCounts()
}

// An earlier release ends a move without removing the triggers.
func TestTheListStopsGrowingWhenTheMoveEnds(t *testing.T) {
	t.Parallel()
	s := newScene(t, tier3, 50)
	s.Databases[source] = keptWatch{s.stores[source]}
	_, err := s.move(func() {})
	require.NoError(t, err)
	const entries = "select count(*) from likectl_moving"
	before := s.number(source, entries)
	s.like(10)
	require.Equal(t, before, s.number(source, entries))

	s.Databases[source] = s.stores[source]
	for n := range s.conns {
		s.exec(n, "update likectl_slots set changed_at = now() - interval '1 hour'")
	}
	_, err = s.Clean(t.Context(), false)
	require.NoError(t, err)
	s.requireNoWatch()
}

func TestARoleThatOwnsNoTables(t *testing.T) {
	t.Parallel()
	s := newScene(t, tier3, 50)
	s.exec(source, `drop role if exists slot_writer; create role slot_writer login password 'likectl';
		grant select, insert, update, delete on all tables in schema public to slot_writer`)

	_, err := s.move(func() { // it writes as a server does
		s.exec(source, "set role slot_writer; update counters set count = 2 where counter = 1 and item_id = 7; reset role")
	})
	require.ErrorAs(t, err, new(*slots.DifferenceError))
	s.exec(source, "update counters set count = 1 where counter = 1 and item_id = 7")

	require.NoError(t, s.stores[source].Close())
	s.open(source, strings.Replace(s.dsns[source], "postgres:likectl", "slot_writer:likectl", 1))
	var warnings []error
	s.Warn = func(err error) { warnings = append(warnings, err) }
	report, err := s.move(func() { s.like(10) })
	require.NoError(t, err)
	require.Len(t, warnings, 1)
	require.ErrorIs(t, warnings[0], errors.ErrUnsupported)
	require.EqualValues(t, 2*50+60, report.Rechecked, "all counters and edges")
	s.requireEqualCounts()
}
