package migratetest

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/migrate"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
)

// patience only ends hangs.
const patience = 3 * time.Minute

// fixture is a service and what is needed to move it.
type fixture struct {
	t       *testing.T
	likectl fleet.Program
	dir     string
	dsn     string // "": embedded
	name    string
	// again is a suffix for the topic name in configurations written from now on.
	again   string
	servers []*fleet.Server
	token   string
	// flags name the service to commands, as it was first started.
	flags []string
}

// slow keeps a loaded machine from looking like an outage.
func slow() []string {
	return []string{
		"LIKECTL_HTTP_REQUEST_TIMEOUT=60s", "LIKECTL_HTTP_MIN_VERSION_WAIT=60s", "LIKECTL_HTTP_WRITE_TIMEOUT=120s", "LIKECTL_HTTP_MAX_WAIT=30s",
		"LIKECTL_POSTGRES_STATEMENT_TIMEOUT=20s", "LIKECTL_WRITE_TIMEOUT=40s", "LIKECTL_TALLY_TIMEOUT=40s", "LIKECTL_REPLAY_TIMEOUT=40s",
		"LIKECTL_REDIS_TIMEOUT=5s", "LIKECTL_KAFKA_TIMEOUT=30s", "LIKECTL_CASSANDRA_TIMEOUT=20s",
		"LIKECTL_KAFKA_PARTITIONS=4", "LIKECTL_KAFKA_STRIPES=2", "LIKECTL_RECONCILE_EVERY=24h", "LIKECTL_RECONCILE_BIG_EVERY=24h",
	}
}

func newFixture(t *testing.T) *fixture {
	likectl := fleet.Program{Bin: fleet.Build(t), Env: slow(), Timeout: patience}
	return &fixture{t: t, likectl: likectl, dir: t.TempDir(), name: tiertest.NameOf(t)}
}

func (f *fixture) data(instance int) string {
	return filepath.Join(f.dir, fmt.Sprint("data", instance))
}

// embedded starts a service in one process.
func embedded(t *testing.T, tier int) *fixture {
	f := newFixture(t)
	f.serve("--embedded", "--tier", fmt.Sprint(tier))
	f.flags = []string{"--data", f.data(0), "--admin", f.servers[0].AdminURL}
	return f
}

func newDatabase(t *testing.T) string {
	return containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
}

// onServers starts two instances on real servers.
func onServers(t *testing.T, tier int) *fixture {
	f := newFixture(t)
	f.dsn = newDatabase(t)
	f.start(tier)
	return f
}

func (f *fixture) start(tier int) {
	file := f.config(tier)
	f.serve("-c", file)
	f.serve("-c", file)
	f.flags = []string{"--data", f.data(0), "-c", file}
}

func (f *fixture) serve(args ...string) {
	data := f.data(len(f.servers))
	if len(f.servers) > 0 {
		fleet.SecretOf(f.t, f.data(0)).CreateFolder(f.t, data)
	}
	f.servers = append(f.servers, f.likectl.Serve(f.t, append(args, "--data", data)...))
	f.token = f.likectl.ServiceToken(f.t, f.data(0))
}

// config writes the configuration of a tier and returns its path.
func (f *fixture) config(tier int) string {
	text := fmt.Sprintf("tier: %d\npostgres: {dsn: %q}\n", tier, f.dsn)
	if tier >= 2 {
		text += fmt.Sprintf("redis: {addrs: [%q]}\n", containers.SharedRedis(f.t).Addr())
	}
	if tier >= 3 {
		text += fmt.Sprintf("kafka: {addrs: [%q], topic: likes%d-%s%s, dead_letter_topic: dead-%[3]s, replication: 1, min_isr: 1}\n",
			containers.SharedKafka(f.t).Addr(), tier, f.name, f.again)
	}
	if tier >= 4 {
		text += fmt.Sprintf("cassandra: {addrs: [%q], keyspace: likes_%s, replication: 1, allow_unsafe: true}\n", containers.SharedCassandra(f.t).Addr(), f.name)
	}
	file := f.write(fmt.Sprintf("tier%d.yaml", tier), text)
	if tier >= 4 {
		f.likectl.Run(f.t, "schema", "up", "-c", file)
	}
	return file
}

func (f *fixture) write(name, text string) string { return fleet.WriteFile(f.t, f.dir, name, text) }

// to returns the flags that name a tier as the target.
func (f *fixture) to(tier int) []string {
	if f.dsn == "" {
		return []string{"--to", fmt.Sprint(tier)}
	}
	return []string{"--target", f.config(tier)}
}

// migrate runs a subcommand, which must end with an exit code, and returns what it printed.
func (f *fixture) migrate(want int, action string, args ...string) string {
	f.t.Helper()
	return f.likectl.Expect(f.t, want, append(append([]string{"migrate", action}, args...), f.flags...)...)
}

// do executes a subcommand, which must succeed.
func (f *fixture) do(action string, args ...string) {
	f.t.Helper()
	f.migrate(0, action, append(args, "--execute")...)
}

// admin runs another command through the first instance.
func (f *fixture) admin(want int, args ...string) string {
	f.t.Helper()
	return f.likectl.Expect(f.t, want, append(args, "--admin", f.servers[0].AdminURL, "--data", f.data(0))...)
}

func (f *fixture) status() (s migrate.Status) {
	f.t.Helper()
	out := f.likectl.Run(f.t, append([]string{"migrate", "status", "-o", "json"}, f.flags...)...)
	require.NoError(f.t, json.NewDecoder(strings.NewReader(out)).Decode(&s))
	return s
}

// requireAt demands a phase, and that every instance serves a tier.
func (f *fixture) requireAt(phase string, tier int) {
	f.t.Helper()
	s := f.status()
	require.Equal(f.t, phase, s.Phase)
	require.Len(f.t, s.Instances, len(f.servers))
	for _, m := range s.Instances {
		require.Equal(f.t, tier, m.Tier, m.Name)
	}
}

// sql runs statements as an administrator would.
func (f *fixture) sql(statements string) error { return fleet.SQL(f.t, f.dsn, statements) }
