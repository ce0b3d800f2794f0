package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

const connectionLimit = 20

func TestInstancesLeaveConnectionsFreeUnderTheLowestLimit(t *testing.T) {
	t.Parallel()
	server := containers.StartPostgres(t)
	pooled := func(t *testing.T, dsn string, lines ...string) string {
		return containers.StartPgBouncer(t, server.Addr(), connectionLimit, lines...).Through(t, dsn)
	}
	limited := func(t *testing.T, dsn, role, limit string) string {
		database := containers.DatabaseName(dsn)
		const script = "create role %[1]s login password 'likectl' in role pg_read_all_data, pg_write_all_data, pg_monitor; alter %[2]s connection limit %[3]d"
		_, err := connect(t, dsn).Exec(t.Context(), fmt.Sprintf(script, role, strings.Replace(limit, "NAME", database, 1), connectionLimit+1))
		require.NoError(t, err)
		return strings.Replace(dsn, "postgres:likectl@", role+":likectl@", 1)
	}

	for name, limit := range map[string]func(*testing.T, string) string{
		"a role":     func(t *testing.T, dsn string) string { return limited(t, dsn, "few", "role few") },
		"a database": func(t *testing.T, dsn string) string { return limited(t, dsn, "many", "database NAME") },
		"a pooler's clients": func(t *testing.T, dsn string) string {
			return pooled(t, dsn, fmt.Sprint("max_client_conn = ", connectionLimit))
		},
		"a pooler's sessions": func(t *testing.T, dsn string) string { return pooled(t, dsn, "pool_mode = session") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn := limit(t, server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp))
			growUntilDenied(t, dsn)
			growUntilDenied(t, dsn)

			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			for range 2 { // as many as a backup needs
				conn, err := pgx.Connect(ctx, dsn)
				require.NoError(t, err)
				t.Cleanup(func() { _ = conn.Close(context.Background()) })
				require.NoError(t, conn.Ping(ctx))
			}
		})
	}
}

// growUntilDenied opens a store, and keeps it busy until it has all the connections that it can get.
func growUntilDenied(t *testing.T, dsn string) {
	c := config(dsn)
	c.MaxConns = 2 * connectionLimit
	s := openBy(t, c)

	var clients sync.WaitGroup
	busy, stop := context.WithCancel(t.Context())
	defer clients.Wait()
	defer stop()
	for range c.MaxConns {
		clients.Go(func() {
			for busy.Err() == nil {
				_ = postgres.Sleep(t.Context(), s, 20*time.Millisecond) // only the connections matter
			}
		})
	}
	require.Eventually(t, s.LacksConnections, 90*time.Second, 10*time.Millisecond)
}
