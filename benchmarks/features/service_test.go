package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/harness/process"
	"likectl/benchmarks/workload"
	"likectl/pkg/base/retry"
	"likectl/pkg/ids"
	"likectl/pkg/store/datadir"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/porttest"
)

// edgesPerItem is the capacity model's assumption.
const edgesPerItem = 50

var uuids = workload.Naming{Text: ids.Text{Users: true, Items: true}}

// service is likectl on real servers, with text ids, owners and rate limits.
type service struct {
	b         *testing.B
	dir       string
	secret    []byte
	databases []string
	// config is the path of the configuration in use.
	config string
	// servers are the running processes, of which api is one. admin is the URL of its admin listener.
	servers []*process.Process
	api     *process.Process
	admin   string
	// pids has the processes whose CPU time is measured, by their names in the capacity model.
	pids map[string]int
	// own is the CPU time of the commands that have run.
	own time.Duration
}

// newService creates an empty store, and starts no server.
func newService(b *testing.B, tier int) *service {
	pg := containers.SharedPostgres(b)
	s := &service{b: b, dir: b.TempDir(), databases: []string{pg.Database(b)}, pids: map[string]int{"postgres": pg.PID(b)}}
	var err error
	s.secret, err = datadir.Secret(s.folder("api"))
	require.NoError(b, err)
	b.Cleanup(s.stop)
	s.config = s.configure(tier)
	return s
}

func (s *service) folder(role string) string { return filepath.Join(s.dir, role) }

func (s *service) write(name, text string) string {
	path := filepath.Join(s.dir, name)
	require.NoError(s.b, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// configure starts a tier's backends, creates its schema, and returns the path of its configuration.
func (s *service) configure(tier int) string {
	name := "costs_" + strings.ToLower(rand.Text())
	const never = "[{limit: 100000000, window: 1m}]"
	lines := []string{
		fmt.Sprint("tier: ", tier),
		"ids: {users: text, items: text}",
		"log: {level: warn}",
		fmt.Sprintf("limits: {ip: %[1]s, like: %[1]s, view: %[1]s, new_item: %[1]s}", never),
		fmt.Sprintf("postgres: {dsn: %q}", s.databases[0]),
	}
	if tier >= 2 {
		redis := containers.StartRedis(s.b)
		s.pids["redis"] = redis.PID(s.b)
		lines = append(lines, fmt.Sprintf("redis: {addrs: [%q]}", redis.Addr()))
	}
	if tier >= 3 {
		kafka := containers.SharedKafka(s.b)
		s.pids["kafka"] = kafka.PID(s.b)
		lines = append(lines, fmt.Sprintf("kafka: {addrs: [%q], topic: %s, replication: 1, min_isr: 1}", kafka.Addr(), name))
	}
	if tier >= 4 {
		cassandra := containers.SharedCassandra(s.b)
		s.pids["cassandra"] = cassandra.PID(s.b)
		lines = append(lines, fmt.Sprintf("cassandra: {addrs: [%q], keyspace: %s, replication: 1}", cassandra.Addr(), name))
	}
	path := s.write(name+".yaml", strings.Join(lines, "\n"))
	s.runWith(path, "schema", "up")
	return path
}

// addDatabase adds an empty database to the configuration. The servers must be stopped.
func (s *service) addDatabase() {
	s.databases = append(s.databases, containers.SharedPostgres(s.b).Database(s.b))
	text, err := os.ReadFile(s.config)
	require.NoError(s.b, err)
	one := fmt.Sprintf("{dsn: %q}", s.databases[0])
	two := fmt.Sprintf("{clusters: [{dsn: %q, slots: 0-255}, {dsn: %q}]}", s.databases[0], s.databases[1])
	s.write(filepath.Base(s.config), strings.Replace(string(text), one, two, 1))
	s.run("schema", "up")
}

func (s *service) run(args ...string) { s.runWith(s.config, args...) }

func (s *service) runWith(config string, args ...string) {
	cmd := exec.CommandContext(s.b.Context(), *binary, append(args, "-c", config)...)
	cmd.Env = append(os.Environ(), "LIKECTL_DATA="+s.folder("api"))
	out, err := cmd.CombinedOutput()
	require.NoError(s.b, err, "likectl %s: %s", args, out)
	s.own += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// importItems registers items with their owners.
func (s *service) importItems(items int64) {
	var rows strings.Builder
	rows.WriteString("item_id,owner_id,visibility\n")
	for item := range items {
		fmt.Fprintf(&rows, "%s,%s,public\n", uuids.Item(1+item), uuids.User(1+item%users))
	}
	s.run("import", s.write("items.csv", rows.String()), "--kind", "items", "--item-type", "post")
}

// importLikes stores likes and their items.
func (s *service) importLikes(edges int64) {
	items := edges / edgesPerItem
	s.importItems(items)
	var rows strings.Builder
	rows.WriteString("user_id,item_id\n")
	for i := range edges {
		item, nth := i%items, i/items
		fmt.Fprintf(&rows, "%s,%s\n", uuids.User(1+(item*7919+nth)%users), uuids.Item(1+item))
	}
	s.run("import", s.write("likes.csv", rows.String()), "--item-type", "post")
	s.sql("vacuum analyze") // or autovacuum would run during a measurement
}

// serve starts the API with the given roles, and waits until it is ready.
func (s *service) serve(roles string) {
	s.api = s.start("api", func(listen, admin string) []string {
		s.admin = "http://" + admin
		return []string{"--roles", roles, "--listen", listen, "--admin-listen", admin}
	})
	s.pids["likectl"] = s.api.PID()
	s.await("the API reaches all backends", func() bool {
		return strings.Contains(get(s.b, "http://"+s.api.Addr+"/readyz"), `"mode":1`)
	})
}

func (s *service) await(what string, holds func() bool) {
	for began := time.Now(); !holds(); {
		require.Less(s.b, time.Since(began), 3*time.Minute, "wait until %s", what)
		require.NoError(s.b, retry.Sleep(s.b.Context(), 200*time.Millisecond))
	}
}

func get(b *testing.B, url string) string {
	response, err := client.Get(url)
	require.NoError(b, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	require.NoError(b, err)
	return string(text)
}

// serveApart starts an API and an aggregator as separate processes.
func (s *service) serveApart() {
	require.NoError(s.b, os.Mkdir(s.folder("aggregator"), 0o700))
	require.NoError(s.b, os.WriteFile(datadir.SecretIn(s.folder("aggregator")), s.secret, 0o600))
	s.pids["aggregator"] = s.start("aggregator", func(admin, _ string) []string {
		return []string{"--roles", "aggregator", "--admin-listen", admin}
	}).PID()
	s.serve("api")
}

// start starts a server. The server must listen on the first address that flags gets.
func (s *service) start(role string, flags func(first, second string) []string) *process.Process {
	second, err := porttest.Addr(s.b.Context())
	require.NoError(s.b, err)
	p, err := process.Start(s.b.Context(), s.b.TempDir(), []string{"LIKECTL_STOP_DELAY=0s"}, *binary, func(first string) []string {
		return append([]string{"serve", "-c", s.config, "--data", s.folder(role)}, flags(first, second)...)
	})
	require.NoError(s.b, err)
	s.servers = append(s.servers, p)
	return p
}

func (s *service) stop() {
	for _, p := range s.servers {
		require.NoError(s.b, p.Stop())
	}
	s.servers = nil
	delete(s.pids, "likectl")
	delete(s.pids, "aggregator")
}

// sql runs a statement in the first database, and returns the number that it selects, if any.
func (s *service) sql(statement string) (n int64) {
	conn, err := pgx.Connect(s.b.Context(), s.databases[0])
	require.NoError(s.b, err)
	defer func() { _ = conn.Close(s.b.Context()) }()
	err = conn.QueryRow(s.b.Context(), statement).Scan(&n)
	if !errors.Is(err, pgx.ErrNoRows) {
		require.NoError(s.b, err)
	}
	return n
}

// usage returns the CPU time of each part so far. Commands count as likectl.
func (s *service) usage() map[string]time.Duration {
	used := map[string]time.Duration{"likectl": s.own}
	for part, pid := range s.pids {
		used[part] += bench.CPU(pid)
	}
	return used
}

// measure returns each part's CPU time for one unit of some work, in microseconds.
func (s *service) measure(units int64, work func()) map[string]float64 {
	before, began := s.usage(), time.Now()
	work()
	cpu := map[string]float64{}
	for part, after := range s.usage() {
		cpu[part] = (after - before[part]).Seconds() * 1e6 / float64(units)
	}
	s.b.Logf("measured for %.1f s", time.Since(began).Seconds())
	return cpu
}
