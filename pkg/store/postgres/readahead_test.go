package postgres_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/logtest"
)

// The edges of a scanned store need three sorts of severalSorts bytes, or one of oneSort.
const severalSorts, oneSort = 250 << 10, 1 << 30

// scanned is a store that reads even small tables in sequence.
type scanned struct {
	raw
	log *logtest.Buffer
}

// newScanned stores likes and saves of 40 users on 100 items, in no order. Every seventh is withdrawn.
func newScanned(t *testing.T, sorted int64) scanned {
	t.Helper()
	r := newRaw(t, containers.SharedPostgres(t))
	r.run(t, `insert into edges (counter, item_type, item_id, user_id, clock, liked_at, liked, was)
		select c, 1, i, u, 1000 * i + u, '2025-01-01', (i + u) % 7 > 0, false
		from unnest('{1,4}'::int[]) c, generate_series(1, 100) i, generate_series(1, 40) u order by hashint4(1000 * i + u)`,
		`insert into counters (counter, item_type, item_id, count, version)
		select counter, item_type, item_id, count(*), 1 from edges where liked group by 1, 2, 3`)
	return reopen(t, r, config(r.dsn), sorted)
}

func reopen(t *testing.T, r raw, c postgres.Config, sorted int64) scanned {
	t.Helper()
	s := scanned{raw: r, log: new(logtest.Buffer)}
	c.Logger = slog.New(slog.NewTextHandler(s.log, nil))
	s.Store = openBy(t, c)
	postgres.ScanAllInSequence(s.Store, sorted)
	return s
}

func (s scanned) requireReadAhead(t *testing.T) {
	t.Helper()
	require.Contains(t, s.log.String(), "needs temporary space")
	require.NotContains(t, s.log.String(), "key by key")
}

func beginScan(t *testing.T, db any, only likes.Counter) store.EdgeScan {
	t.Helper()
	scan := store.BeginScan(t.Context(), db, only)
	require.NotNil(t, scan)
	t.Cleanup(scan.Close)
	return scan
}

type pager interface {
	WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error)
	Audit(ctx context.Context, after store.Key, limit int) (store.Audit, error)
}

func likesAfter(t *testing.T, p pager, after likes.Edge) (all []likes.Member) {
	t.Helper()
	for {
		page, err := p.WalkEdges(t.Context(), after, 700)
		require.NoError(t, err)
		all = append(all, page.Members...)
		after = page.Next
		if after == (likes.Edge{}) {
			return all
		}
	}
}

func wholeAudit(t *testing.T, p pager) (all store.Audit) {
	t.Helper()
	for {
		page, err := p.Audit(t.Context(), all.Next, 30)
		require.NoError(t, err)
		all.Checked += page.Checked
		all.Keys = append(all.Keys, page.Keys...)
		all.Drifts = append(all.Drifts, page.Drifts...)
		all.Next = page.Next
		if all.Next == (store.Key{}) {
			return all
		}
	}
}

// afterFirstPage opens a scan's snapshot, and returns its position after one item.
func afterFirstPage(t *testing.T, p pager) likes.Edge {
	t.Helper()
	page, err := p.WalkEdges(t.Context(), likes.Edge{}, 40)
	require.NoError(t, err)
	return page.Next
}

func TestReadingAheadGivesTheSamePages(t *testing.T) {
	t.Parallel()
	s := newScanned(t, severalSorts)
	s.run(t, "update counters set count = count + 1 where (counter, item_id) = (1, 5)",
		"delete from counters where (counter, item_id) = (4, 100)",
		"insert into counters (counter, item_type, item_id, count, version) values (1, 1, 777, 3, 1), (2, 1, 1, 9, 1)")
	scan := beginScan(t, s.Store, 0)
	require.Equal(t, likesAfter(t, s, likes.Edge{}), likesAfter(t, scan, likes.Edge{}))
	audit := wholeAudit(t, scan)
	require.Equal(t, wholeAudit(t, s), audit)
	require.Len(t, audit.Drifts, 3, "a wrong, an orphaned and a missing counter, but no views")
	require.Equal(t, audit, wholeAudit(t, scan), "a caller may go back")

	saves := likes.Edge{Counter: likes.Saves}
	require.Equal(t, likesAfter(t, s, saves), likesAfter(t, beginScan(t, s.Store, likes.Saves), saves))
	s.requireReadAhead(t)
}

func TestReadingAheadFollowsErasuresAndMerges(t *testing.T) {
	t.Parallel()
	for _, into := range []likes.UserID{0, 99} {
		s := newScanned(t, oneSort)
		scan := beginScan(t, s.Store, 0)
		at := afterFirstPage(t, scan)
		require.NoError(t, s.BeginErase(t.Context(), []likes.UserID{3}, into))
		poll(t, "the user is erased", func() bool {
			erasure, err := s.StepErase(t.Context(), 3, 1000)
			require.NoError(t, err)
			return !erasure.Finished.IsZero()
		})
		require.Equal(t, likesAfter(t, s, at), likesAfter(t, scan, at), "into user %d", into)
		s.requireReadAhead(t)
	}
}

func TestReadingAheadOutlivesItsConnection(t *testing.T) {
	t.Parallel()
	s := newScanned(t, oneSort)
	scan := beginScan(t, s.Store, 0)
	at := afterFirstPage(t, scan)
	s.run(t, "select pg_terminate_backend(pid, 60000) from pg_stat_activity where datname = current_database() and query ~ '^fetch'")
	require.Equal(t, likesAfter(t, s, at), likesAfter(t, scan, at))
	require.Contains(t, s.log.String(), "key by key")
}

func TestReadingAheadEndsWithItsContext(t *testing.T) {
	t.Parallel()
	s := newScanned(t, oneSort)
	const open = "exists (select from pg_stat_activity where datname = current_database() and query ~ '^fetch' and xact_start is not null)"
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err := beginScan(t, s.Store, 0).WalkEdges(ctx, likes.Edge{}, 1)
	require.NoError(t, err)
	require.True(t, s.holds(t, open))
	interrupt()
	poll(t, "the snapshot is released", func() bool { return !s.holds(t, open) })
}

func TestReadingAheadLeavesTheOnlyConnectionFree(t *testing.T) {
	t.Parallel()
	r := newScanned(t, oneSort).raw
	c := config(r.dsn)
	c.MaxConns = 1
	s := reopen(t, r, c, oneSort)
	require.Equal(t, likesAfter(t, s, likes.Edge{}), likesAfter(t, beginScan(t, s.Store, 0), likes.Edge{}))
	require.NotContains(t, s.log.String(), "temporary space")
}

// fixedSlots is a database's copy of the slot map.
type fixedSlots struct {
	store.SlotMaps
	stored store.SlotMap
}

func (f fixedSlots) SlotMap(context.Context) (store.SlotMap, likes.Epoch, error) {
	return f.stored, 1, nil
}

func TestReadingAheadInSeveralDatabasesFollowsTheSlots(t *testing.T) {
	t.Parallel()
	first := newScanned(t, oneSort)
	second := newScanned(t, severalSorts)
	first.run(t, "update edges set liked = false where likectl_slot(item_type, item_id) % 2 = 1")
	var halves shard.Map
	for slot := range halves {
		halves[slot] = uint8(slot % 2)
	}
	allInFirst := fixedSlots{stored: store.SlotMap{Version: 2}}
	follower := slots.New([]store.SlotMaps{allInFirst, allInFirst}, store.SlotMap{Version: 1, Home: halves})
	joined, err := multidb.Following(follower, []multidb.Member{first.Store, second.Store})
	require.NoError(t, err)

	scan := beginScan(t, joined, 0)
	require.Equal(t, likesAfter(t, second, likes.Edge{}), likesAfter(t, scan, likes.Edge{}))
	require.Equal(t, wholeAudit(t, second), wholeAudit(t, scan), "rows of another database's slots raise no alarm")

	scan = beginScan(t, joined, 0)
	at := afterFirstPage(t, scan)
	first.run(t, "update edges set liked = (item_id + user_id) % 7 > 0")
	require.NoError(t, follower.Look(t.Context(), 0))
	require.Equal(t, likesAfter(t, second, at), likesAfter(t, scan, at))
	first.requireReadAhead(t)
	second.requireReadAhead(t)
}

type tableWalk func(context.Context, tables.Reader, *tables.Table, func([]tables.Row) error) error

func rowsBy(t *testing.T, walk tableWalk, r tables.Reader, table *tables.Table) (all []tables.Row) {
	t.Helper()
	require.NoError(t, walk(t.Context(), r, table, func(rows []tables.Row) error {
		all = append(all, rows...)
		return nil
	}))
	return all
}

func TestAStreamDecodesEveryTable(t *testing.T) {
	t.Parallel()
	s := newScanned(t, oneSort)
	for _, table := range tables.Migrated() {
		row := tables.Row{}
		for i, c := range table.Columns {
			if c.Kind.IsBytes() {
				row.Bytes = "sixteen_letters_"
			} else if c.Kind != tables.TimeOrNever && c.Kind != tables.OptionalTime {
				row.N[i] = 1
			}
		}
		s.run(t, fmt.Sprintf(`do $$ begin execute (select coalesce(string_agg('alter table %[1]s drop constraint ' || conname, ';'), '')
			from pg_constraint where conrelid = '%[1]s'::regclass and contype = 'c'); end $$`, table.Name))
		require.NoError(t, s.Tables().Write(t.Context(), tables.Batch{Table: table, Put: []tables.Row{row}}))
	}
	require.NoError(t, s.Tables().Snapshot(t.Context(), func(r tables.Reader) error {
		for _, table := range tables.Migrated() {
			want := rowsBy(t, tables.Walk, r, table)
			require.NotEmpty(t, want, table.Name)
			require.Equal(t, want, rowsBy(t, tables.Stream, r, table), table.Name)
		}
		return nil
	}))
	s.requireReadAhead(t)
}

func TestAStreamDoesNotSortATableThatIsTooLarge(t *testing.T) {
	t.Parallel()
	s := newScanned(t, severalSorts)
	rows := rowsBy(t, tables.Stream, s.Tables(), tables.Edges)
	require.False(t, slices.IsSortedFunc(rows, tables.Edges.Compare))
	slices.SortFunc(rows, tables.Edges.Compare)
	require.Equal(t, rowsBy(t, tables.Walk, s.Tables(), tables.Edges), rows)
}

func TestAStreamNeedsNoTemporarySpace(t *testing.T) {
	t.Parallel()
	const pages = 25_000 // more than a sort keeps in memory
	r := newRaw(t, containers.SharedPostgres(t))
	r.run(t, "alter table change_pages set unlogged",
		fmt.Sprintf("insert into change_pages select n, repeat('x', 1500)::bytea from generate_series(1, %d) n", pages),
		"alter database "+r.conn.Config().Database+" set temp_file_limit = 0")
	s := reopen(t, r, config(r.dsn), oneSort)
	require.Len(t, rowsBy(t, tables.Stream, s.Tables(), tables.ChangePages), pages)
	require.Contains(t, s.log.String(), "read unsorted")
}

func TestARecountAnnouncesTheSpaceForItsCountersToo(t *testing.T) {
	t.Parallel()
	s := newScanned(t, oneSort)
	s.run(t, `insert into counters (counter, item_type, item_id, count, version) select 1, 2, n, 1, 1 from generate_series(1, 50000) n`)

	_, err := beginScan(t, s.Store, 0).Audit(t.Context(), store.Key{}, 10)
	require.NoError(t, err)
	require.Regexp(t, `up_to_mb=[4-9]`, s.log.String())
}
