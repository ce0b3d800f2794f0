package tablecopy_test

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/migrate/tablecopy"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
)

func TestMain(m *testing.M) { containers.Main(m) }

type database interface {
	multidb.DB
	Tables() tables.Store
}

func openSQLite(t *testing.T) database {
	t.Helper()
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "likes.db"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

func openPostgres(t *testing.T, dsn string) database {
	t.Helper()
	db, err := postgres.Open(t.Context(), postgres.Config{DSN: dsn, MaxConns: 6, Writers: 1, StatementTimeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

// newDatabase has partitioned edges, the harder case for scans and triggers.
func newDatabase(t *testing.T) string {
	t.Helper()
	dsn := containers.SharedPostgres(t).Database(t)
	_, err := postgres.SchemaUpPartitioned(t.Context(), dsn, 2)
	require.NoError(t, err)
	return dsn
}

func bothWays(t *testing.T, test func(t *testing.T, from, to database)) {
	t.Helper()
	t.Run("to Postgres", func(t *testing.T) { test(t, openSQLite(t), openPostgres(t, newDatabase(t))) })
	t.Run("to SQLite", func(t *testing.T) { test(t, openPostgres(t, newDatabase(t)), openSQLite(t)) })
}

func like(ctx context.Context, db database, liked bool, user likes.UserID, first, n likes.ItemID) error {
	writes := make([]store.Write, n)
	for i := range n {
		clock := likes.ClockAt(time.Now(), 1)
		edge := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: first + i}, User: user}
		writes[i] = store.Write{Edge: edge, Liked: liked, Clock: clock, LikedAt: clock.Time()}
	}
	return db.Commit(ctx, store.Commit{Writes: writes}, make([]store.Written, n))
}

// change inserts, updates or deletes rows of some table, as the service would.
func change(ctx context.Context, db database, r *rand.Rand, step int) (err error) {
	user, item := likes.UserID(1+r.IntN(20)), likes.Item{Type: 1, ID: likes.ItemID(1 + r.IntN(30))}
	switch fresh := likes.UserID(1000 + step); step % 10 {
	case 0:
		_, err = db.PutFollow(ctx, store.Follow{Follower: user, Followee: 99}, r.IntN(3) > 0)
	case 1:
		_, err = db.PutBlock(ctx, store.Block{Blocker: 99, Blocked: user}, r.IntN(3) > 0)
	case 2:
		_, err = db.PutBlock(ctx, store.Block{Item: item, Blocked: user}, r.IntN(3) > 0)
	case 3:
		_, _, err = db.PutItem(ctx, store.ItemChange{Item: item, Owner: &user})
	case 4:
		add := store.Add{Key: store.Key{Counter: likes.Views, Item: item}, Event: likes.EventID{byte(r.Uint32()), byte(step)}, At: time.Now()}
		err = db.Add(ctx, []store.Add{add}, nil, make([]store.Added, 1))
	case 5:
		if err = like(ctx, db, true, fresh, item.ID, 2); err == nil {
			err = db.BeginErase(ctx, []likes.UserID{fresh}, 0)
		}
		if err == nil {
			_, err = db.StepErase(ctx, fresh, 100)
		}
	case 6:
		err = db.AnnounceMerge(ctx, fresh, user)
	default:
		err = like(ctx, db, r.IntN(3) > 0, user, item.ID, 5)
	}
	return err
}

func dump(t *testing.T, db database, of []*tables.Table) map[string][]tables.Row {
	t.Helper()
	all := map[string][]tables.Row{}
	for _, table := range of {
		require.NoError(t, tables.Walk(t.Context(), db.Tables(), table, func(rows []tables.Row) error {
			all[table.Name] = append(all[table.Name], rows...)
			return nil
		}))
	}
	return all
}

func verify(t *testing.T, c *tablecopy.Copier, repair bool) (found []string) {
	t.Helper()
	require.NoError(t, c.Verify(t.Context(), repair, func(p tablecopy.Page) error {
		for _, d := range p.Differences {
			found = append(found, d.String())
		}
		return nil
	}))
	return found
}

func copyUnderWrites(t *testing.T, from, to database) {
	ctx, r := t.Context(), rand.New(rand.NewPCG(1, 2))
	require.NoError(t, from.RegisterItemTypes(ctx, map[string]likes.ItemType{"post": 1}))
	require.NoError(t, from.Tables().Write(ctx,
		tables.Batch{Table: tables.ItemMerges, Put: []tables.Row{{N: [9]int64{1, 7, 2, 8, 1}}}},
		tables.Batch{Table: tables.UserMerges, Put: []tables.Row{{N: [9]int64{0, 7}, Bytes: "0123456789abcdef"}}},
		tables.Batch{Table: tables.CounterTypes, Put: []tables.Row{{N: [9]int64{138}, Bytes: "heart"}}},
		tables.Batch{Table: tables.ItemTopics, Put: []tables.Row{{N: [9]int64{1, 7}, Bytes: "news"}}},
		tables.Batch{Table: tables.TopDays, Put: []tables.Row{{N: [9]int64{2, 1, 7, 20000, 5}}}},
		tables.Batch{Table: tables.TextIDs, Put: []tables.Row{{N: [9]int64{1005, 1}, Bytes: "erased below"}, {N: [9]int64{1 << 61, 2}, Bytes: `é"'\`}}}))
	require.NoError(t, like(ctx, from, true, 500, 100, 2*tables.Page+1))
	c := &tablecopy.Copier{Name: "all", From: from.Tables(), To: to.Tables(), Tables: tables.All()}
	other := openSQLite(t)
	catalog := &tablecopy.Copier{Name: "catalog", From: from.Tables(), To: other.Tables(), Tables: catalogTables()}

	var stop atomic.Bool
	var writer errgroup.Group
	writer.Go(func() error {
		for step := 0; !stop.Load() || step < 50; step++ {
			if err := change(ctx, from, r, step); err != nil {
				return err
			}
		}
		return nil
	})
	defer stop.Store(true)
	for _, c := range []*tablecopy.Copier{c, catalog} {
		require.NoError(t, c.Start(ctx))
		require.NoError(t, c.Copy(ctx, tablecopy.Position{}, func(tablecopy.Page) error { _, err := c.Drain(ctx); return err }))
	}
	require.Empty(t, verify(t, c, false), "changes that are not copied yet are no differences")

	edges := dump(t, to, []*tables.Table{tables.Edges})["edges"]
	missing, flipped, extra := edges[len(edges)-1], edges[len(edges)-tables.Page], edges[len(edges)-2]
	flipped.N[4], extra.N[3] = 0, 501
	require.NoError(t, to.Tables().Write(ctx,
		tables.Batch{Table: tables.Edges, Put: []tables.Row{flipped, extra}, Delete: []tables.Row{missing}},
		tables.Batch{Table: tables.Counters, Put: []tables.Row{{N: [9]int64{1, 1, 100, 9, 1}}}}))
	injected := []string{
		"edges counter=1 item_type=1 item_id=2101: liked is 0 in the copy, want 1",
		"edges counter=1 item_type=1 item_id=4099: only in the copy",
		"edges counter=1 item_type=1 item_id=4100: missing from the copy",
		"counters counter=1 item_type=1 item_id=100: count is 9 in the copy, want 1",
	}
	require.Equal(t, injected, verify(t, c, false))
	require.Equal(t, injected, verify(t, c, true))
	require.Empty(t, verify(t, c, false))

	stop.Store(true)
	require.NoError(t, writer.Wait())
	_, err := c.Drain(ctx)
	require.NoError(t, err)
	want := dump(t, from, tables.All())
	require.Len(t, want, len(tables.All()), "every table has rows")
	require.Equal(t, want, dump(t, to, tables.All()))

	// The other follower keeps its changes and its triggers.
	require.NoError(t, c.Stop(ctx))
	require.NoError(t, change(ctx, from, r, 1_000_005))
	_, err = catalog.Drain(ctx)
	require.NoError(t, err)
	require.Equal(t, dump(t, from, catalogTables()), dump(t, other, tables.All()))
	left, err := from.Tables().Changes(ctx, c.Name, 0, 1)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestCopyUnderWrites(t *testing.T) { bothWays(t, copyUnderWrites) }

func TestAClosedStoreTakesOnlyCopiedRows(t *testing.T) {
	bothWays(t, func(t *testing.T, db, _ database) {
		ctx, rows := t.Context(), db.Tables()
		require.NoError(t, rows.Follow(ctx, "back", tables.All()))
		require.NoError(t, rows.SetNote(ctx, tables.Closed, "moved"))
		require.ErrorContains(t, like(ctx, db, true, 1, 1, 1), "out of service")
		require.NoError(t, rows.Write(ctx, tables.Batch{Table: tables.Follows, Put: []tables.Row{{N: [9]int64{1, 2}}}}))
		echoes, err := rows.Changes(ctx, "back", 0, 1)
		require.NoError(t, err)
		require.Empty(t, echoes)
		require.NoError(t, rows.SetNote(ctx, tables.Closed, ""))
		require.NoError(t, like(ctx, db, true, 1, 1, 1))
	})
}

func catalogTables() []*tables.Table {
	return tables.Where(func(t *tables.Table) bool { return t.Home != tables.BySlot })
}
