package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/process"
	"likectl/benchmarks/harness/runner"
	"likectl/pkg/store/datadir"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/porttest"
)

// system is one installation of a tier, and the [runner.Stage] on which its cases run. It has its own Postgres
// and Redis. Kafka and Cassandra are shared, with a topic and a keyspace for each system.
type system struct {
	*lab
	*contents

	tier int
	// embedded means tier 1 on SQLite, without any backend.
	embedded bool
	// config is the path of the configuration file. It is empty until the schema has been created.
	config string
	// These fields hold extra YAML for the top level and the limits section of the configuration.
	more, limits string
	// program, if set, is the binary that runs instead of the lab's.
	program string
	// coldJava skips the warm-up of Kafka and Cassandra at the start.
	coldJava bool
	// Optional hooks:
	//   - entered runs at the end of Enter.
	//   - audit checks the counts.
	//   - script replaces the default write requests.
	entered, audit func(context.Context) error
	script         func(int) runner.Script

	// The following fields are valid between Enter and Leave.
	pg         []*baseline.Postgres
	pools      []*pgxpool.Pool // a connection pool for each server in pg, used for polling
	redis      *containers.Redis
	kafka      *containers.Kafka
	cassandra  *containers.Cassandra
	pids       map[string]int
	api        *instance
	aggregator *instance // nil below tier 3

	// counted holds, for each load, the highest rate so far at which likes were counted.
	counted map[runner.Traffic]float64
}

// contents describes the data in a system's stores.
type contents struct {
	// name is the name of the database, the topic and the keyspace.
	name      string
	databases int
	// newPostgres starts the server of each database or, with oneServer, of all.
	newPostgres func(context.Context) (*baseline.Postgres, error)
	oneServer   bool
	// newCassandra starts the server that all systems with the same cassandraName share.
	newCassandra  func(context.Context) (*containers.Cassandra, error)
	cassandraName string
	// created means that the databases exist. unchecked means that there have been writes since the last check.
	created, unchecked bool
}

// instance is a process of likectl.
type instance struct {
	*process.Process

	started time.Time
	admin   string // base URL of the admin listener
	due     int64  // number of likes and views acknowledged since this process started
}

func (l *lab) system(name string, tier int) *system {
	stored := &contents{name: name, databases: 1, newPostgres: baseline.OpenPostgres, newCassandra: containers.OpenCassandra, cassandraName: edgeStore}
	return &system{lab: l, tier: tier, contents: stored, counted: map[runner.Traffic]float64{}}
}

func (c *contents) databaseName(i int) string {
	if c.oneServer && i > 0 {
		return fmt.Sprint(c.name, "_", i)
	}
	return c.name
}

func (c *contents) serverName(i int) string {
	if c.oneServer {
		i = 0
	}
	return fmt.Sprint(c.name, database, i)
}

// Enter starts the backends, the API and, from tier 3 on, an aggregator beside it.
func (s *system) Enter(ctx context.Context) error {
	if err := s.start(ctx); err != nil || s.entered == nil {
		return err
	}
	return s.entered(ctx)
}

func (s *system) start(ctx context.Context) (err error) {
	if err := s.prepare(ctx); err != nil {
		return err
	}
	if s.tier >= 3 {
		if s.aggregator, err = s.serve(ctx, aggregator, "aggregator"); err != nil {
			return err
		}
	}
	if err := s.startAPI(ctx); err != nil || s.tier < 3 {
		return err
	}
	return eventually(ctx, "the API has heartbeats of the aggregator", 100*time.Millisecond, func() (bool, error) {
		m, err := s.api.metrics(ctx)
		age := m.sum("likectl_cache_told_age_seconds")
		return age > 0 && age < 2, err
	})
}

// Leave checks the counts, stops likectl and pauses the backends.
func (s *system) Leave(ctx context.Context) error {
	defer s.pause(ctx)
	return s.end(ctx)
}

func (s *system) end(ctx context.Context) error {
	err := errors.Join(s.endRound(ctx), s.stop(&s.api), s.stop(&s.aggregator))
	for _, pool := range s.pools {
		pool.Close()
	}
	s.pg, s.pools = nil, nil
	return err
}

// prepare starts the backends. The first call also creates the schema.
func (s *system) prepare(ctx context.Context) (err error) {
	if !s.coldJava {
		if err := s.warmJava(ctx, s.tier); err != nil {
			return err
		}
	}
	if err := s.startBackends(ctx); err != nil {
		return err
	}
	if s.config == "" {
		s.config, err = s.configure(ctx)
	}
	return err
}

func (s *system) startBackends(ctx context.Context) (err error) {
	s.pids = map[string]int{}
	if s.embedded {
		return nil
	}

	for i := range s.databases {
		pg, err := use(ctx, s.lab, s.serverName(i), s.newPostgres)
		if err == nil && !s.created {
			err = pg.Do(ctx, "postgres", "create database "+s.databaseName(i))
		}
		if err != nil {
			return err
		}
		pool, err := pgxpool.New(ctx, pg.DSN(s.databaseName(i)))
		if err != nil {
			return err
		}
		s.pg = append(s.pg, pg)
		s.pools = append(s.pools, pool)
	}
	s.created = true
	s.pids[database] = s.pg[0].PID

	watch := func(name string, of server) {
		if err == nil {
			s.pids[name], err = of.ProcessID(ctx)
		}
	}
	if s.tier >= 2 {
		s.redis, err = use(ctx, s.lab, s.name+cache, s.openRedis)
		watch(cache, s.redis)
	}
	if s.tier >= 3 && err == nil {
		s.kafka, err = use(ctx, s.lab, broker, containers.OpenKafka)
		watch(broker, s.kafka)
	}
	if s.tier >= 4 && err == nil {
		s.cassandra, err = use(ctx, s.lab, s.cassandraName, s.newCassandra)
		watch(edgeStore, s.cassandra)
	}
	return err
}

// configure writes a configuration file that runs the system on its backends. It then creates the schema.
func (s *system) configure(ctx context.Context) (path string, err error) {
	path = filepath.Join(s.Dir, s.name+".yaml")
	if err := os.WriteFile(path, []byte(s.configText()), 0o600); err != nil {
		return "", err
	}

	if s.embedded {
		return path, nil // the server creates its schema
	}
	if _, err := s.likectl().Command(ctx, nil, "schema", "up", "-c", path, "--data", s.Data); err != nil {
		return "", err
	}
	return path, nil
}

// configText returns the content of the system's configuration file.
func (s *system) configText() string {
	text := fmt.Sprintf("tier: %d\nlimits: {%s}\nlog: {level: warn}\n%s\n", s.tier, cmp.Or(s.limits, "enabled: false"), s.more)
	clusters := make([]string, len(s.pg))
	for i, pg := range s.pg {
		clusters[i] = fmt.Sprintf("{dsn: %q, slots: %d-%d}", pg.DSN(s.databaseName(i)), 256*i/len(s.pg), 256*(i+1)/len(s.pg)-1)
	}
	kafka := fmt.Sprintf("topic: %s, dead_letter_topic: dead, replication: 1, min_isr: 1", s.name)

	switch {
	case s.embedded:
		text += "embedded: true\n"
	case s.tier == 5:
		text += fmt.Sprintf("regions: [{name: home, postgres: [%q], redis: [%q], kafka: [%q], cassandra: [%q], keyspace: %s}]\nkafka: {%s}\ncassandra: {replication: 1}\n",
			s.pg[0].DSN(s.name), s.redis.Addr(), s.kafka.Addr(), s.cassandra.Addr(), s.name, kafka)
	case len(s.pg) > 1:
		text += fmt.Sprintf("postgres: {clusters: [%s]}\n", strings.Join(clusters, ", "))
	default:
		text += fmt.Sprintf("postgres: {dsn: %q}\n", s.pg[0].DSN(s.name))
	}

	if s.tier >= 2 && s.tier < 5 {
		text += fmt.Sprintf("redis: {addrs: [%q]}\n", s.redis.Addr())
	}
	if s.tier == 3 || s.tier == 4 {
		text += fmt.Sprintf("kafka: {addrs: [%q], %s}\n", s.kafka.Addr(), kafka)
	}
	if s.tier == 4 {
		text += fmt.Sprintf("cassandra: {addrs: [%q], keyspace: %s, replication: 1}\n", s.cassandra.Addr(), s.name)
	}
	return text
}

func (s *system) likectl() *process.Lab { return &process.Lab{Likectl: cmp.Or(s.program, s.Likectl)} }

// serve starts `likectl serve` on a data folder of its own.
func (s *system) serve(ctx context.Context, name, roles string) (*instance, error) {
	dir := filepath.Join(s.Dir, s.name, name)
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(datadir.SecretIn(dir), s.secret, 0o600)); err != nil {
		return nil, err
	}
	admin, err := porttest.Addr(ctx)
	if err != nil {
		return nil, err
	}
	env := []string{"LIKECTL_STOP_DELAY=0s"}
	p, err := process.Start(ctx, dir, env, s.likectl().Likectl, func(listen string) []string {
		if name == aggregator { // an aggregator listens only on its admin address
			listen, admin = admin, listen
		}
		return []string{"serve", "-c", s.config, "--listen", listen, "--admin-listen", admin, "--data", dir, "--roles", roles}
	})
	if err != nil {
		return nil, err
	}
	s.pids[name] = p.PID()
	return &instance{Process: p, admin: "http://" + admin, started: time.Now()}, nil
}

// startAPI starts the API process and waits until it reaches all its backends. From tier 4 on, it also waits for
// the Bloom filter.
func (s *system) startAPI(ctx context.Context) (err error) {
	if s.api, err = s.serve(ctx, api, "api"); err != nil {
		return err
	}
	return eventually(ctx, "the API is ready", 100*time.Millisecond, func() (bool, error) {
		if ready, err := get(ctx, "http://"+s.api.Addr+"/readyz"); err != nil || !strings.Contains(string(ready), `"mode":1`) {
			return false, nil //nolint:nilerr // /readyz returns 503 until the server is ready, so keep polling
		}
		m, err := s.api.metrics(ctx)
		return s.tier < 4 || m.sum("likectl_filter_bytes") > 0, err
	})
}

// stop ends a process, if it runs.
func (s *system) stop(p **instance) error {
	if *p == nil {
		return nil
	}
	defer func() { *p = nil }()
	return (*p).Stop()
}

// admin runs a command through the API's admin listener.
func (s *system) admin(ctx context.Context, args ...string) (string, error) {
	return s.likectl().Command(ctx, nil, append(args, "--admin", s.api.admin, "--data", s.Data)...)
}
