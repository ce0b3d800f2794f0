package tier1_test

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/access/auth"
	"likectl/pkg/base/batch"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlite"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
	"likectl/tiers/tier1"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		// pgx closes a broken connection in the background, for up to 15 s.
		goleak.IgnoreAnyFunction("github.com/jackc/pgx/v5/pgconn.(*PgConn).asyncClose.func1"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}

// The suites, each on both engines.

func TestPostgresConformance(t *testing.T) { tiertest.Run(t, onPostgres(false)) }
func TestPostgresMetamorphic(t *testing.T) { tiertest.Metamorphic(t, onPostgres(false)) }
func TestPostgresConcurrent(t *testing.T)  { tiertest.Concurrent(t, onPostgres(false)) }
func TestEmbeddedConformance(t *testing.T) { tiertest.Run(t, onSQLite()) }
func TestEmbeddedMetamorphic(t *testing.T) { tiertest.Metamorphic(t, onSQLite()) }
func TestEmbeddedConcurrent(t *testing.T)  { tiertest.Concurrent(t, onSQLite()) }

func TestPostgresConformanceUnderFaults(t *testing.T) { tiertest.RunFaults(t, onPostgres(true)) }

// The same through the API and its client. In make test-all, tiertest does that over the oracle.

func TestRemoteConformance(t *testing.T) {
	longtest.Only(t, "suites")
	tiertest.Run(t, tiertest.Remote(onSQLite(), auth.Service))
}

func TestRemoteMetamorphic(t *testing.T) {
	longtest.Only(t, "suites")
	tiertest.Metamorphic(t, tiertest.Remote(onSQLite(), auth.User))
}

// limits leave a busy machine its time.
var limits = limited(time.Minute)

// limited returns limits under which a transaction may take so long.
func limited(flush time.Duration) writepath.Config {
	return writepath.Config{
		Issue:  batch.Config{Lanes: 2, MaxBatch: 64, MaxQueue: 4096, FlushTimeout: flush},
		Replay: batch.Config{Lanes: 1, MaxBatch: 256, MaxQueue: 4096, FlushTimeout: flush},
		Tally:  batch.Config{Lanes: 2, MaxBatch: 64, MaxQueue: 4096, FlushTimeout: flush},

		Retention: 24 * time.Hour, Spread: true,
	}
}

// start runs one instance over an open store until the test ends or stop is
// called.
func start(tb testing.TB, edges tier1.Store, engine tiers.Engine, instance int, cfg writepath.Config) *tier1.Service {
	tb.Helper()
	cfg.Issue.Lead = engine == tiers.Postgres // as it is served
	s, err := tier1.Start(edges, clock.New(uint16(instance)), tiers.Contract(engine), cfg, writepath.Hooks{})
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, s.Close(context.Background())) })
	return s
}

// closeService stops an instance as a deployment would.
func closeService(ctx context.Context, s likes.Service) error {
	instance, ok := s.(*tier1.Service)
	if !ok {
		return fmt.Errorf("a %T in a cluster of tier 1", s)
	}
	return instance.Close(ctx)
}

// onPostgres opens instances on Postgres. Suites that inject faults need them to show quickly.
func onPostgres(breaking bool) tiertest.Harness {
	cfg, statement := limits, 30*time.Second
	if breaking {
		cfg, statement = limited(4*time.Second), 3*time.Second
	}
	return tiertest.Harness{Open: func(tb testing.TB, instances int) *tiertest.Cluster {
		server := containers.SharedPostgres(tb)
		dsn := server.MigratedDatabase(tb, "likectl_schema", postgres.SchemaUp)
		connect := func(ctx context.Context) (*postgres.Store, error) {
			return postgres.Open(ctx, postgres.Config{DSN: dsn, MaxConns: 6, StatementTimeout: statement})
		}
		c := &tiertest.Cluster{}
		pools := make([]*postgres.Store, instances)
		instance := func(i int) likes.Service {
			db, err := connect(tb.Context())
			require.NoError(tb, err)
			tb.Cleanup(func() { require.NoError(tb, db.Close()) })
			pools[i], c.Auditor = db, db
			return start(tb, db, tiers.Postgres, i, cfg)
		}
		for i := range instances {
			c.Services = append(c.Services, instance(i))
		}
		c.Restart = func(ctx context.Context, i int) (likes.Service, error) {
			if err := closeService(ctx, c.Services[i]); err != nil {
				return nil, err
			}
			if err := pools[i].Close(); err != nil { // before the test ends: a long run restarts often
				return nil, err
			}
			return instance(i), nil
		}
		c.Drift = func(ctx context.Context, k store.Key, n int64) error {
			conn, err := pgx.Connect(ctx, dsn)
			if err != nil {
				return err
			}
			defer func() { _ = conn.Close(ctx) }()
			tag, err := conn.Exec(ctx, driftSQL, n, k.Counter, k.Item.Type, k.Item.ID)
			if err == nil && tag.RowsAffected() != 1 {
				err = fmt.Errorf("%d counters of %v", tag.RowsAffected(), k)
			}
			return err
		}
		if breaking {
			c.Faults = []tiertest.Fault{
				tiertest.FaultOf(tb, "Postgres paused", server.Pause, server.Unpause),
				tiertest.FaultOf(tb, "Postgres killed", server.Kill, server.Start),
			}
		}
		return c
	}}
}

const driftSQL = `update counters set count = count + $1 where counter = $2 and item_type = $3 and item_id = $4`

type pagesInMemory interface {
	store.PageReader
	PagesInMemory() bool
}

// onSQLite opens instances over one open file: the embedded store belongs to one
// process, which may still run several services.
func onSQLite() tiertest.Harness {
	return tiertest.Harness{Open: func(tb testing.TB, instances int) *tiertest.Cluster {
		path := filepath.Join(tb.TempDir(), "likes.db")
		db, err := sqlite.Open(tb.Context(), path)
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, db.Close()) })
		live := struct {
			*storetest.Yielding
			store.Tallies
			pagesInMemory
		}{&storetest.Yielding{Edges: db}, db, db}
		c := &tiertest.Cluster{Auditor: db}
		for i := range instances {
			s := start(tb, live, tiers.SQLite, i, limits)
			c.Services = append(c.Services, s)
		}
		c.Restart = func(ctx context.Context, i int) (likes.Service, error) {
			if err := closeService(ctx, c.Services[i]); err != nil {
				return nil, err
			}
			s := start(tb, live, tiers.SQLite, i, limits)
			return s, nil
		}
		beside, err := sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(10000)")
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, beside.Close()) })
		c.Drift = func(ctx context.Context, k store.Key, n int64) (err error) {
			live.Between(func() { _, err = beside.ExecContext(ctx, driftSQL, n, k.Counter, k.Item.Type, k.Item.ID) })
			if err != nil {
				return err
			}
			return db.ProbeWrite(ctx) // any write notices the edit at once
		}
		return c
	}}
}
