package multidb_test

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/longtest"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		// pgx closes a broken connection in the background, for up to 15 s.
		goleak.IgnoreAnyFunction("github.com/jackc/pgx/v5/pgconn.(*PgConn).asyncClose.func1"))
}

// raw is several databases as one, with a second way into each.
type raw struct {
	*multidb.Store
	dbs []storetest.Store
}

func newRaw(tb testing.TB, slots shard.Map, dbs []storetest.Store) raw {
	tb.Helper()
	s, err := multidb.New(slots, tables.Map(dbs, member))
	require.NoError(tb, err)
	return raw{s, dbs}
}

// Databases says that the suite is not run over one.
func (r raw) Databases() int { return len(r.dbs) }

// Exec runs a statement on every database. Inserts are catalog rows.
func (r raw) Exec(ctx context.Context, statement string) error {
	for i, db := range r.dbs {
		if i > 0 && strings.HasPrefix(statement, "insert") {
			break
		}
		if err := db.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// Int sums over the databases, since the suite only queries row counts.
func (r raw) Int(ctx context.Context, query string) (sum int64, err error) {
	for _, db := range r.dbs {
		n, err := db.Int(ctx, query)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// mapOf assigns slots to databases round-robin, except for the slots of some posts.
func mapOf(n int, but map[int][]likes.ItemID) (slots shard.Map) {
	for s := range slots {
		slots[s] = uint8(s % n) //nolint:gosec // below n
	}
	for c, ids := range but {
		for _, id := range ids {
			slots[shard.Slot(likes.Item{Type: 1, ID: id})] = uint8(c) //nolint:gosec // as above
		}
	}
	return slots
}

// spread is a map for the suite. The posts 10 to 12 are together, since one of its tests
// wants the oldest events first, which holds within each database.
func spread(n int) shard.Map { return mapOf(n, map[int][]likes.ItemID{n - 1: {10, 11, 12}}) }

// gathered has all posts of the suite of dirty rows in the last database: it wants one row
// per batch.
func gathered(n int) shard.Map {
	return mapOf(n, map[int][]likes.ItemID{n - 1: {1, 2, 3, 4, 5, 6, 7, 8, 9, 77}})
}

type file struct {
	*sqlite.Store
	db *sql.DB
}

func (f file) Exec(ctx context.Context, statement string) error {
	_, err := f.db.ExecContext(ctx, statement)
	return err
}

func (f file) Int(ctx context.Context, query string) (n int64, err error) {
	err = f.db.QueryRowContext(ctx, query).Scan(&n)
	return n, err
}

// files returns databases in SQLite with one key.
func files(tb testing.TB, n int, by func(context.Context, string) (*sqlite.Store, error)) (dbs []storetest.Store) {
	tb.Helper()
	for i := range n {
		path := filepath.Join(tb.TempDir(), fmt.Sprintf("%d.db", i))
		_, err := sqlite.SchemaUp(tb.Context(), path)
		require.NoError(tb, err)
		db, err := sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(10000)")
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, db.Close()) })
		_, err = db.ExecContext(tb.Context(), "update user_hash_key set key = x'000102030405060708090a0b0c0d0e0f'")
		require.NoError(tb, err)
		s, err := by(tb.Context(), path)
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, s.Close()) })
		dbs = append(dbs, file{s, db})
	}
	return dbs
}

type server struct {
	*postgres.Store
	conn *pgx.Conn
	dsn  string
}

func (s server) Exec(ctx context.Context, statement string) error {
	_, err := s.conn.Exec(ctx, statement)
	return err
}

func (s server) Int(ctx context.Context, query string) (n int64, err error) {
	err = s.conn.QueryRow(ctx, query).Scan(&n)
	return n, err
}

// servers returns databases in Postgres, of which the first is joined by the others.
func servers(tb testing.TB, n int, cached bool) (dbs []storetest.Store) {
	tb.Helper()
	var first string
	for i := range n {
		dsn := containers.SharedPostgres(tb).MigratedDatabase(tb, "likectl_clusters", postgres.SchemaUp)
		conn, err := pgx.Connect(tb.Context(), dsn)
		require.NoError(tb, err)
		tb.Cleanup(func() { _ = conn.Close(context.Background()) })
		if i == 0 {
			first = dsn
		} else {
			_, err = conn.Exec(tb.Context(), "update likectl_meta set user_hash_key = gen_random_uuid()")
			require.NoError(tb, err)
			_, err = postgres.Join(tb.Context(), first, dsn)
			require.NoError(tb, err)
		}
		s, err := postgres.Open(tb.Context(), postgres.Config{DSN: dsn, MaxConns: 8, StatementTimeout: 10 * time.Second, Cached: cached})
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, s.Close()) })
		dbs = append(dbs, server{s, conn, dsn})
	}
	return dbs
}

func TestSuite(t *testing.T) {
	for n := 1; n <= 3; n++ {
		t.Run(fmt.Sprintf("%d of SQLite", n), func(t *testing.T) {
			if n < 3 {
				longtest.Only(t, "stores")
			}
			t.Parallel()
			storetest.Run(t, func(tb testing.TB) storetest.Store { return newRaw(tb, spread(n), files(tb, n, sqlite.Open)) })
		})
	}
	t.Run("2 of Postgres", func(t *testing.T) {
		longtest.Only(t, "stores") // each engine has the suite in its own package
		storetest.Run(t, func(tb testing.TB) storetest.Store { return newRaw(tb, spread(2), servers(tb, 2, false)) })
	})
}

func TestDirtySuite(t *testing.T) {
	t.Run("3 of SQLite", func(t *testing.T) {
		open := func(tb testing.TB) storetest.Store { return newRaw(tb, gathered(3), files(tb, 3, sqlite.OpenCached)) }
		plain := func(tb testing.TB) storetest.Store { return newRaw(tb, gathered(3), files(tb, 3, sqlite.Open)) }
		storetest.RunDirty(t, open, plain)
	})
	t.Run("2 of Postgres", func(t *testing.T) {
		longtest.Only(t, "stores")
		open := func(tb testing.TB) storetest.Store { return newRaw(tb, gathered(2), servers(tb, 2, true)) }
		plain := func(tb testing.TB) storetest.Store { return newRaw(tb, gathered(2), servers(tb, 2, false)) }
		storetest.RunDirty(t, open, plain)
	})
}

// TestPeople runs over two instances of the same databases.
func TestPeople(t *testing.T) {
	t.Run("3 of SQLite", func(t *testing.T) {
		t.Parallel()
		storetest.RunPeople(t, func(tb testing.TB) []storetest.PeopleStore {
			dbs := files(tb, 3, sqlite.Open)
			return []storetest.PeopleStore{newRaw(tb, spread(3), dbs), newRaw(tb, spread(3), dbs)}
		})
	})
	t.Run("2 of Postgres", func(t *testing.T) {
		storetest.RunPeople(t, func(tb testing.TB) []storetest.PeopleStore {
			dbs := servers(tb, 2, false)
			return []storetest.PeopleStore{newRaw(tb, spread(2), dbs), newRaw(tb, spread(2), dbs)}
		})
	})
}

func member(db storetest.Store) multidb.Member { return db.(multidb.Member) } //nolint:forcetypeassert // both SQL stores are
