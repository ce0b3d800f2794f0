package recipetest

import (
	"database/sql"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
)

func TestMain(m *testing.M) { containers.Main(m) }

// database is a store with the trial's migration, and plain SQL access to it.
type database struct {
	sqlstore.Database
	types store.ItemTypes
	sql   *sql.DB
	// columnsSQL lists the schema as "table.column".
	columnsSQL string
}

var engines = map[string]func(*testing.T) database{"SQLite": openSQLite, "Postgres": openPostgres}

func openSQLite(t *testing.T) database {
	path := filepath.Join(t.TempDir(), "likes.db")
	db, err := sqlite.Open(t.Context(), path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return database{
		db, db, migrated(t, "sqlite", path+"?_pragma=busy_timeout(60000)", "testdata/sqlite.sql"),
		"select t.name || '.' || c.name from sqlite_schema t, pragma_table_info(t.name) c where t.type = 'table' and t.name not glob 'sqlite_*'",
	}
}

func openPostgres(t *testing.T) database {
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	db, err := postgres.Open(t.Context(), postgres.Config{DSN: dsn, MaxConns: 6, Writers: 1, StatementTimeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return database{
		db, db, migrated(t, "pgx", dsn, "testdata/postgres.sql"),
		"select table_name || '.' || column_name from information_schema.columns where table_schema = current_schema",
	}
}

func migrated(t *testing.T, driver, source, file string) *sql.DB {
	db, err := sql.Open(driver, source)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	database{sql: db}.exec(t, string(text))
	return db
}

func (d database) exec(t *testing.T, statements string) {
	t.Helper()
	_, err := d.sql.ExecContext(t.Context(), statements)
	require.NoError(t, err)
}

func (d database) texts(t *testing.T, query string) (all []string) {
	t.Helper()
	rows, err := d.sql.QueryContext(t.Context(), query)
	require.NoError(t, err)
	defer func() { require.NoError(t, rows.Close()) }()
	for text := ""; rows.Next(); all = append(all, text) {
		require.NoError(t, rows.Scan(&text))
	}
	require.NoError(t, rows.Err())
	return all
}

func TestEveryTableAndColumnIsDeclared(t *testing.T) {
	var declared []string
	for _, table := range tables.Migrated() {
		for _, c := range table.Columns {
			declared = append(declared, table.Name+"."+c.Name)
		}
	}
	for name, open := range engines {
		db := open(t)
		require.NoError(t, db.Tables().Follow(t.Context(), "trial", tables.All())) // it creates tables too
		found := slices.DeleteFunc(db.texts(t, db.columnsSQL), func(column string) bool {
			table, _, _ := strings.Cut(column, ".")
			return slices.Contains(tables.Local(), table) || column == "edges.was" // only a write's own result
		})
		require.ElementsMatch(t, declared, found, "the schema of %s differs from pkg/store/sqlstore/tables/declared.go", name)
	}
}

func TestDeclarationsAreValid(t *testing.T) {
	released := strings.Fields("item_types counter_types text_ids items blocks item_blocks follows erasures edges counters tally_events")
	for n, table := range tables.All() {
		if n < len(released) {
			require.Equal(t, released[n], table.Name, "an unfinished migration remembers a table by its position")
		}
		require.LessOrEqual(t, len(table.Columns), len(tables.Row{}.N), table.Name)
		require.LessOrEqual(t, table.Keys, 4, "%s: the change feed has four key columns", table.Name)
		require.True(t, table.Home == tables.First || table.Regions != tables.Followed, "%s: regions follow the first database only", table.Name)
		require.True(t, table.Home != tables.BySlot || table.Index("item_id") == table.Index("item_type")+1, "%s has no item", table.Name)
		first := slices.IndexFunc(table.Columns, func(c tables.Column) bool { return c.Kind.IsBytes() })
		for i, c := range table.Columns {
			require.True(t, !c.Kind.IsBytes() || i == first && (i >= table.Keys || i == 0 && c.Kind == tables.UUID),
				"%s.%s: a row has one text or UUID, and a key may only begin with a UUID", table.Name, c.Name)
		}
	}
}
