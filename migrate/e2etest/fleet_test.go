package e2etest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/migrate"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/tiers/tiertest"
)

// patience only ends hangs.
const patience = 3 * time.Minute

// fleet is a service and what is needed to move it.
type fleet struct {
	t    *testing.T
	bin  string
	dir  string
	env  []string
	dsn  string // "": embedded
	name string
	// again is a suffix for the topic name in configurations written from now on.
	again   string
	servers []*tiertest.Server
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

func newFleet(t *testing.T) *fleet {
	return &fleet{t: t, bin: tiertest.Build(t), dir: t.TempDir(), env: slow(), name: tiertest.NameOf(t)}
}

func (f *fleet) data(instance int) string { return filepath.Join(f.dir, fmt.Sprint("data", instance)) }

// embedded starts a service in one process.
func embedded(t *testing.T, tier int) *fleet {
	f := newFleet(t)
	f.serve("--embedded", "--tier", fmt.Sprint(tier))
	f.flags = []string{"--data", f.data(0), "--admin", f.servers[0].AdminURL}
	return f
}

func newDatabase(t *testing.T) string {
	return containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
}

// onServers starts two instances on real servers.
func onServers(t *testing.T, tier int) *fleet {
	f := newFleet(t)
	f.dsn = newDatabase(t)
	f.start(tier)
	return f
}

func (f *fleet) start(tier int) {
	file := f.config(tier)
	f.serve("-c", file)
	f.serve("-c", file)
	f.flags = []string{"--data", f.data(0), "-c", file}
}

func (f *fleet) serve(args ...string) {
	data := f.data(len(f.servers))
	if len(f.servers) > 0 {
		secret, err := os.ReadFile(filepath.Join(f.data(0), "secret"))
		require.NoError(f.t, err)
		require.NoError(f.t, os.Mkdir(data, 0o700))
		require.NoError(f.t, os.WriteFile(filepath.Join(data, "secret"), secret, 0o600))
	}
	f.servers = append(f.servers, tiertest.StartServer(f.t, f.bin, f.env, append(args, "--data", data)...))
	f.token = tiertest.Likectl(f.t, f.bin, nil, "token", "--user", "1", "--scope", "service", "--ttl", "2h", "--data", f.data(0))
}

// config writes the configuration of a tier and returns its path.
func (f *fleet) config(tier int) string {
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
		tiertest.Likectl(f.t, f.bin, f.env, "schema", "up", "-c", file)
	}
	return file
}

func (f *fleet) write(name, text string) string {
	file := filepath.Join(f.dir, name)
	require.NoError(f.t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// to returns the flags that name a tier as the target.
func (f *fleet) to(tier int) []string {
	if f.dsn == "" {
		return []string{"--to", fmt.Sprint(tier)}
	}
	return []string{"--target", f.config(tier)}
}

func (f *fleet) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, f.bin, args...)
	cmd.Env = append(os.Environ(), f.env...)
	return cmd
}

// try runs likectl and returns its exit code and all that it printed.
func (f *fleet) try(args ...string) (int, string) {
	ctx, cancel := context.WithTimeout(f.t.Context(), patience)
	defer cancel()
	out, err := f.command(ctx, args...).CombinedOutput()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return exit.ExitCode(), string(out)
	}
	require.NoError(f.t, err)
	return 0, string(out)
}

// migrate runs a subcommand, which must end with an exit code, and returns what it printed.
func (f *fleet) migrate(want int, action string, args ...string) string {
	f.t.Helper()
	code, out := f.try(append(append([]string{"migrate", action}, args...), f.flags...)...)
	require.Equal(f.t, want, code, "migrate %s: %s", action, out)
	return out
}

// do executes a subcommand, which must succeed.
func (f *fleet) do(action string, args ...string) {
	f.t.Helper()
	f.migrate(0, action, append(args, "--execute")...)
}

// admin runs another command through the first instance.
func (f *fleet) admin(want int, args ...string) string {
	f.t.Helper()
	code, out := f.try(append(args, "--admin", f.servers[0].AdminURL, "--data", f.data(0))...)
	require.Equal(f.t, want, code, "%s: %s", args, out)
	return out
}

func (f *fleet) status() (s migrate.Status) {
	f.t.Helper()
	out := tiertest.Likectl(f.t, f.bin, f.env, append([]string{"migrate", "status", "-o", "json"}, f.flags...)...)
	require.NoError(f.t, json.NewDecoder(strings.NewReader(out)).Decode(&s))
	return s
}

// requireAt demands a phase, and that every instance serves a tier.
func (f *fleet) requireAt(phase string, tier int) {
	f.t.Helper()
	s := f.status()
	require.Equal(f.t, phase, s.Phase)
	require.Len(f.t, s.Instances, len(f.servers))
	for _, m := range s.Instances {
		require.Equal(f.t, tier, m.Tier, m.Name)
	}
}

// sql runs statements as an administrator would.
func (f *fleet) sql(statements string) error {
	conn, err := pgx.Connect(f.t.Context(), f.dsn)
	require.NoError(f.t, err)
	defer func() { _ = conn.Close(f.t.Context()) }()
	_, err = conn.Exec(f.t.Context(), statements)
	return err
}

func eventually(t *testing.T, check func() error) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for began := time.Now(); ; <-tick.C {
		err := check()
		if err == nil {
			return
		}
		require.Less(t, time.Since(began), patience, "%v", err)
	}
}
