package migratetest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/migrate"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// otherStore returns a service of one instance, and the flags that name the other store.
func otherStore(t *testing.T, toPostgres bool, tags ...string) (f *fixture, target []string) {
	f = newFixture(t)
	f.likectl.Bin = fleet.Build(t, tags...)
	f.dsn = newDatabase(t)
	from, to := f.write("embedded.yaml", "embedded: true\n"), f.config(1)
	if !toPostgres {
		from, to = to, from
	}
	f.serve("-c", from)
	f.flags = []string{"--data", f.data(0), "--admin", f.servers[0].AdminURL}
	return f, []string{"--target", to}
}

func (f *fixture) requireStore(phase string, embedded bool) {
	f.t.Helper()
	s := f.status()
	require.Equal(f.t, phase, s.Phase)
	require.Equal(f.t, embedded, s.Record.Side(s.Record.Serving()).Embedded)
}

func TestSQLiteToPostgresAndBack(t *testing.T) {
	f, toPostgres := otherStore(t, true)
	l := startLoad(f)
	since := l.since()

	require.NoError(t, f.sql("insert into follows values (1, 2)"))
	require.Contains(t, f.migrate(1, "run", append(toPostgres, "--execute")...), "not empty")
	require.NoError(t, f.sql("delete from follows"))
	require.Equal(t, "none", f.status().Phase)

	f.do("start", toPostgres...)
	f.requireStore("prepared", true)
	out := f.likectl.Expect(t, 2, "export", "-c", toPostgres[1], "--data", f.data(0))
	require.Contains(t, out, "out of service")
	f.migrate(0, "verify")
	require.NoError(t, f.sql(fmt.Sprintf(`begin; set local likectl.copier = 'on';
		delete from edges where user_id = %[1]d and item_id = %[2]d;
		update edges set liked = false where user_id = %[1]d and item_id = %[2]d + 1;
		insert into edges values (5, 5, 5, now(), 1, 1, true, true);
		insert into counters values (5, 1, 1, 1, 1);
		delete from erasures; commit`, loyal, l.base)))
	f.migrate(4, "verify") // or cutover might trust the one before
	f.migrate(4, "cutover", "--execute")
	f.requireStore("prepared", true)
	require.EqualValues(t, 5, f.status().Record.Verified.Differences)
	f.do("verify", "--repair")

	f.do("cutover")
	f.requireStore("switched", false)
	l.more()
	f.do("rollback")
	f.requireStore("rolled back", true)
	require.ErrorContains(t, f.sql("insert into follows values (1, 2)"), "out of service")
	l.more()
	f.do("run", toPostgres...)
	f.requireStore("finished", false)
	l.more()

	// A restart with the old configuration serves the new store.
	l.crashes.Store(true)
	require.NoError(t, f.servers[0].Kill())
	require.NoError(t, f.servers[0].Start(t.Context()))
	l.more()
	l.crashes.Store(false)
	log, err := f.servers[0].Log()
	require.NoError(t, err)
	require.Contains(t, log, toPostgres[1])

	toSQLite := []string{"--target", filepath.Join(f.dir, "embedded.yaml")}
	out = f.likectl.Expect(t, 2, append([]string{"migrate", "run", "--execute", "-c", toPostgres[1], "--data", f.data(0)}, toSQLite...)...)
	require.Contains(t, out, "--admin")
	f.do("run", toSQLite...)
	f.requireStore("finished", true)
	l.finish()
	require.Equal(t, since, l.since())
}

func TestPostgresToSQLiteRolledBack(t *testing.T) {
	f, toSQLite := otherStore(t, false)
	l := startLoad(f)
	f.migrate(0, "plan", toSQLite...)
	_, err := os.Stat(filepath.Join(f.data(0), "likes.db"))
	require.ErrorIs(t, err, os.ErrNotExist, "a plan changes nothing")
	f.do("start", toSQLite...)
	f.do("cutover")
	f.requireStore("switched", true)
	require.ErrorContains(t, f.sql("insert into follows values (1, 2)"), "out of service")
	l.more()
	f.do("rollback")
	f.requireStore("rolled back", false)
	l.finish()
}

func TestKilledBetweenStores(t *testing.T) {
	longtest.Only(t, "interrupted")
	// At the first three the record names the new store, which is still closed.
	places := []string{"before following " + string(migrate.MixedNew), "before taking over", "before opening the new store"}
	for _, step := range []migrate.Step{migrate.Starting, migrate.Copying, migrate.Prepared, migrate.MixedOld, migrate.MixedNew, migrate.Switched, migrate.Closing} {
		places = append(places, "before leaving "+string(step))
	}
	for _, toPostgres := range []bool{true, false} {
		for _, place := range places {
			t.Run(fmt.Sprintf("to Postgres=%t %s", toPostgres, place), func(t *testing.T) {
				f, target := otherStore(t, toPostgres, "killpoints")
				killedOnWay(t, f, target, 1, place)
				f.requireStore("finished", !toPostgres)
			})
		}
	}
}

func TestEmbeddedJumpsToServers(t *testing.T) {
	longtest.Only(t, "migrate")
	f, _ := otherStore(t, true)
	l := startLoad(f)
	f.do("run", f.to(3)...)
	f.requireAt("finished", 3)
	l.more()
	f.do("run", "--target", f.write("embedded2.yaml", "{tier: 2, embedded: true}"))
	f.requireAt("finished", 2)
	f.requireStore("finished", true)
	l.finish()
}
