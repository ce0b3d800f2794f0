package sqlite

import (
	"database/sql"
	"database/sql/driver"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/bubbletest"
)

func TestARepeatedPageReadsNoRow(t *testing.T) {
	ctx, s := t.Context(), openForPages(t)
	likeAll(t, s, 1, posts(10))
	q := pageOf(1, posts(20)...)
	fileReads := func() (n int) {
		out := make([]store.PageResult, 1)
		require.NoError(t, s.ReadPages(beforeQuery{ctx, func() { n++ }}, []*store.PageQuery{q}, out))
		require.Equal(t, scanFile(t, s).of(q), rowsOf(q, out[0]))
		return n
	}
	require.Equal(t, 1, fileReads())
	require.Zero(t, fileReads())

	likeAll(t, s, 2, []likes.Item{post(21)})
	require.NoError(t, s.ProbeWrite(ctx))
	_, err := s.AddNames(ctx, []ids.Entry{{Key: 1, Digest: 1, Text: "ann"}})
	require.NoError(t, err)
	require.NoError(t, s.Tables().Write(ctx, tables.Batch{Table: tables.Follows, Put: []tables.Row{{N: [9]int64{1, 2}}}}))
	require.Zero(t, fileReads(), "other writes leave the page in memory")

	likeAll(t, s, 2, posts(1))
	require.Equal(t, 1, fileReads())
	require.Zero(t, fileReads())

	require.NoError(t, s.Close())
	require.ErrorIs(t, s.ReadPages(ctx, []*store.PageQuery{q}, make([]store.PageResult, 1)), likes.ErrUnavailable)
}

func TestPagesOfShortAndLongHistories(t *testing.T) {
	s := openForPages(t)
	for _, n := range []int{maxReactions, maxReactions + 1, maxRows + 3} {
		q := pageOf(likes.UserID(n), posts(n+1)...)
		likeAll(t, s, q.User, posts(n))
		want := scanFile(t, s).of(q)
		require.Len(t, want, 2*n)
		require.Equal(t, want, mustRead(t, s, q))
		require.Equal(t, want, mustRead(t, s, q))
	}
}

func TestAnErasedUserLeavesTheMemory(t *testing.T) {
	s := openForPages(t)
	mustRead(t, s, pageOf(1, post(1)))
	require.True(t, s.hasUser(1))
	require.NoError(t, s.BeginErase(t.Context(), []likes.UserID{1}, 0))
	_, err := s.StepErase(t.Context(), 1, 10)
	require.NoError(t, err)
	require.False(t, s.hasUser(1))
}

func TestAnotherProgramsEditShowsWithinASecond(t *testing.T) {
	for name, meanwhile := range map[string]func(t *testing.T, s *Store){
		"idle":                  func(*testing.T, *Store) { <-time.After(time.Second) },
		"at once after a write": func(t *testing.T, s *Store) { require.NoError(t, s.ProbeWrite(t.Context())) },
		"while the writer is held": func(t *testing.T, s *Store) {
			w := <-s.writer
			t.Cleanup(func() { s.writer <- w })
			<-time.After(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				s, q := openForPages(t), pageOf(1, post(1))
				likeAll(t, s, 1, posts(1))
				require.Len(t, mustRead(t, s, q), 2)

				shell, err := sql.Open("sqlite", s.path)
				require.NoError(t, err)
				_, err = shell.ExecContext(t.Context(), "DELETE FROM edges; DELETE FROM counters")
				require.NoError(t, err)
				require.NoError(t, shell.Close())

				meanwhile(t, s)
				require.Empty(t, mustRead(t, s, q))
			})
		})
	}
}

func openForPages(t *testing.T) *Store {
	s, err := Open(t.Context(), filepath.Join(t.TempDir(), "likes.db"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func (s *Store) hasItem(item likes.Item) bool {
	s.memory.mu.RLock()
	defer s.memory.mu.RUnlock()
	_, ok := s.memory.counts.entries.Get(item)
	return ok
}

func (s *Store) hasUser(user likes.UserID) bool {
	s.memory.mu.RLock()
	defer s.memory.mu.RUnlock()
	_, ok := s.memory.users.entries.Get(user)
	return ok
}

func post(id int64) likes.Item { return likes.Item{Type: 1, ID: likes.ItemID(id)} }

// posts returns the posts 1 to n.
func posts(n int) []likes.Item {
	items := make([]likes.Item, n)
	for i := range items {
		items[i] = post(int64(1 + i))
	}
	return items
}

func pageOf(user likes.UserID, items ...likes.Item) *store.PageQuery {
	return &store.PageQuery{CountsOf: items, EdgesOf: items, User: user}
}

func likeAll(t *testing.T, s *Store, user likes.UserID, items []likes.Item) {
	at := likes.ClockEpoch().Add(time.Hour)
	writes := make([]store.Write, len(items))
	for i, item := range items {
		edge := likes.Edge{Counter: likes.Likes, Item: item, User: user}
		writes[i] = store.Write{Edge: edge, Liked: true, Clock: likes.ClockAt(at, 1), LikedAt: at}
	}
	require.NoError(t, s.Commit(t.Context(), store.Commit{Writes: writes}, make([]store.Written, len(writes))))
}

// rowSet holds edges and counts. The key of a count has user 0.
type rowSet map[likes.Edge]rowValue

type rowValue struct {
	count store.CountRow
	edge  likes.Register
}

// of returns the rows that a query asks for.
func (all rowSet) of(q *store.PageQuery) rowSet {
	rows := rowSet{}
	for e, value := range all {
		isCount := e.User == 0 && slices.Contains(q.CountsOf, e.Item)
		isEdge := e.User == q.User && slices.Contains(q.EdgesOf, e.Item)
		if isCount || isEdge {
			rows[e] = value
		}
	}
	return rows
}

func rowsOf(q *store.PageQuery, r store.PageResult) rowSet {
	rows := rowSet{}
	for i, counts := range r.Counts {
		for _, c := range counts {
			rows[likes.Edge{Counter: c.Counter, Item: q.CountsOf[i]}] = rowValue{count: c.CountRow}
		}
	}
	for _, e := range r.Edges {
		rows[likes.Edge{Counter: e.Counter, Item: q.EdgesOf[e.At], User: q.User}] = rowValue{edge: e.Register}
	}
	return rows
}

func mustRead(t *testing.T, s *Store, q *store.PageQuery) rowSet {
	out := make([]store.PageResult, 1)
	require.NoError(t, s.ReadPages(t.Context(), []*store.PageQuery{q}, out))
	return rowsOf(q, out[0])
}

// scanFile reads all edges and counts, without the memory and its queries.
func scanFile(t *testing.T, s *Store) rowSet {
	ctx, rows := t.Context(), rowSet{}
	edges, _, err := s.ScanEdges(ctx, likes.Edge{}, 1_000_000)
	require.NoError(t, err)
	for _, e := range edges {
		rows[e.Edge] = rowValue{edge: e.Register}
	}
	addCount := func(v []driver.Value) {
		k := keyOf(v)
		version := likes.CountVersion{Epoch: likes.Epoch(number(v[5])), N: number(v[4])}
		rows[likes.Edge{Counter: k.Counter, Item: k.Item}] = rowValue{count: store.CountRow{N: number(v[3]), Version: version}}
	}
	require.NoError(t, s.read(ctx, "scan the counters", func(r *conn) error {
		return r.query(ctx, "SELECT counters.*, epoch FROM counters, likectl_meta", 1, addCount)
	}))
	return rows
}
