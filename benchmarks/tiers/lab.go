package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/benchmarks/process"
	"likectl/pkg/datadir"
	"likectl/pkg/porttest"
	"likectl/pkg/retry"
	containers "likectl/testcontainers"
)

// The processes whose processor time is told apart.
const (
	instance   = "likectl"
	aggregator = "aggregator"
	database   = "Postgres"
	cache      = "Redis"
	broker     = "Kafka"
	edgeStore  = "Cassandra"
)

// lab is the machine with the backends of all tiers.
type lab struct {
	process.Lab

	pg        *containers.Postgres
	redis     *containers.Redis
	kafka     *containers.Kafka
	cassandra *containers.Cassandra
	pids      map[string]int
	dsns      map[int]string // by tier
	runs      uint64
	smoke     bool // that it works is what is asked, on a machine that may have other things to do
}

func openLab(ctx context.Context, top int) (l *lab, err error) {
	l = &lab{pids: make(map[string]int), dsns: make(map[int]string)}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.Close())
		}
	}()
	if err := l.Open(ctx); err != nil {
		return l, err
	}
	if l.pg, err = containers.OpenPostgres(ctx, "shared_buffers=1GB", "max_wal_size=8GB", "checkpoint_timeout=15min", "wal_compression=lz4"); err != nil {
		return l, err
	}
	l.Opened(l.pg.Close)
	if l.redis, err = containers.OpenRedis(ctx); err != nil {
		return l, err
	}
	l.Opened(l.redis.Close)
	if l.kafka, err = containers.OpenKafka(ctx); err != nil {
		return l, err
	}
	l.Opened(l.kafka.Close)
	servers := map[string]*containers.Container{database: l.pg.Container, cache: l.redis.Container, broker: l.kafka.Container}
	if top >= 4 {
		if l.cassandra, err = containers.OpenCassandra(ctx); err != nil {
			return l, err
		}
		l.Opened(l.cassandra.Close)
		servers[edgeStore] = l.cassandra.Container
	}
	for name, c := range servers {
		if l.pids[name], err = c.ProcessID(ctx); err != nil {
			return l, err
		}
	}
	for tier := 1; tier <= top; tier++ {
		if err := l.makeDatabase(ctx, tier); err != nil {
			return l, err
		}
	}
	return l, nil
}

// makeDatabase makes the database of a tier, with its schema.
func (l *lab) makeDatabase(ctx context.Context, tier int) (err error) {
	if l.dsns[tier], err = l.newDatabase(ctx, "tier"+strconv.Itoa(tier)); err == nil {
		_, err = l.Command(ctx, l.env(tier), "schema", "up", "--data", l.Data)
	}
	return err
}

func (l *lab) newDatabase(ctx context.Context, name string) (dsn string, err error) {
	conn, err := pgx.Connect(ctx, l.pg.DSN("postgres"))
	if err != nil {
		return "", err
	}
	_, err = conn.Exec(ctx, "create database "+name)
	return l.pg.DSN(name), errors.Join(err, conn.Close(ctx))
}

// env is what the processes of a tier are told.
func (l *lab) env(tier int) []string {
	env := []string{"LIKECTL_TIER=" + strconv.Itoa(tier), "LIKECTL_POSTGRES_DSN=" + l.dsns[tier], "LIKECTL_LIMITS_ENABLED=false", "LIKECTL_LOG_LEVEL=warn"}
	if tier >= 2 {
		env = append(env, "LIKECTL_REDIS_ADDRS="+l.redis.Addr())
	}
	if tier >= 3 {
		env = append(env, "LIKECTL_KAFKA_ADDRS="+l.kafka.Addr(), "LIKECTL_KAFKA_REPLICATION=1", "LIKECTL_KAFKA_MIN_ISR=1", "LIKECTL_KAFKA_TOPIC="+topicOf(tier))
	}
	if tier >= 4 {
		env = append(env, "LIKECTL_CASSANDRA_ADDRS="+l.cassandra.Addr(), "LIKECTL_CASSANDRA_REPLICATION=1")
	}
	return env
}

func topicOf(tier int) string { return "tier" + strconv.Itoa(tier) }

// system is what is measured: the processes of one tier.
type system struct {
	tier      int
	env       []string // besides the tier's
	api       *process.Process
	aggregate *process.Process // nil: the API does it all
	url       *url.URL
	admin     string // of the API, a base URL
}

// nobody is the tier of the API over nothing.
const nobody = 0

// start starts the processes of a tier and returns once they are ready.
func (l *lab) start(ctx context.Context, tier int, env ...string) (s *system, err error) {
	s = &system{tier: tier, env: env}
	if tier == nobody {
		s.api, err = process.Start(ctx, l.Dir, nil, l.Self, func(addr string) []string { return []string{"nothing", addr, l.Data} })
	} else {
		roles := "api,aggregator,reconciler"
		if tier >= 3 {
			roles = "api,reconciler"
		}
		s.api, s.admin, err = l.serve(ctx, s, roles, l.Data)
	}
	if err != nil {
		return nil, err
	}
	if tier >= 3 {
		if err := l.startAggregator(ctx, s); err != nil {
			return nil, errors.Join(err, s.stop())
		}
	}
	s.url = &url.URL{Scheme: "http", Host: s.api.Addr}
	if err := l.whole(ctx, s); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

// whole returns once a system has all its backends: until then likes would go into its spool.
func (l *lab) whole(ctx context.Context, s *system) error {
	if s.tier == nobody {
		return nil
	}
	return eventually(ctx, "the instance is in mode 1", func() (bool, error) {
		said, err := l.Command(ctx, nil, "ready", "--admin", s.admin, "--wait", "1m")
		return strings.Contains(said, "mode 1"), err
	})
}

func (l *lab) startAggregator(ctx context.Context, s *system) error {
	data := filepath.Join(l.Dir, "aggregator")
	if err := os.MkdirAll(data, 0o700); err != nil {
		return err
	}
	secret, err := os.ReadFile(datadir.SecretIn(l.Data))
	if err != nil {
		return err
	}
	if err := os.WriteFile(datadir.SecretIn(data), secret, 0o600); err != nil {
		return err
	}
	s.aggregate, _, err = l.serve(ctx, s, "aggregator", data)
	return err
}

// serve starts `likectl serve`; an aggregator listens on its admin address alone.
func (l *lab) serve(ctx context.Context, s *system, roles, data string) (p *process.Process, admin string, err error) {
	other, err := porttest.Addr(ctx)
	if err != nil {
		return nil, "", err
	}
	env := append(append(l.env(s.tier), "LIKECTL_STOP_DELAY=0s"), s.env...)
	p, err = process.Start(ctx, l.Dir, env, l.Likectl, func(addr string) []string {
		listen, admin := addr, other
		if roles == "aggregator" {
			listen, admin = other, addr
		}
		return []string{"serve", "--listen", listen, "--admin-listen", admin, "--data", data, "--roles", roles}
	})
	return p, "http://" + other, err
}

// watch are the processes of a system.
func (l *lab) watch(s *system) map[string]int {
	pids := map[string]int{instance: s.api.PID()}
	if s.tier >= 1 {
		pids[database] = l.pids[database]
	}
	if s.tier >= 2 {
		pids[cache] = l.pids[cache]
	}
	if s.tier >= 3 {
		pids[broker] = l.pids[broker]
	}
	if s.tier >= 4 {
		pids[edgeStore] = l.pids[edgeStore]
	}
	if s.aggregate != nil {
		pids[aggregator] = s.aggregate.PID()
	}
	return pids
}

func (s *system) stop() error {
	err := s.api.Stop()
	if s.aggregate != nil {
		err = errors.Join(err, s.aggregate.Stop())
	}
	return err
}

// eventually asks until it is so, for ten minutes: tier 4 accepts likes much faster than it counts them.
func eventually(ctx context.Context, what string, so func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for {
		ok, err := so()
		if ok || err != nil && ctx.Err() == nil {
			return err
		}
		if err := retry.Sleep(ctx, 5*time.Millisecond); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
}
