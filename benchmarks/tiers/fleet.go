package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/harness/runner"
	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
	containers "likectl/testcontainers"
)

// The size of the large deployment that fleetCosts simulates.
const fleetPartitions, fleetAggregators, fleetDatabases, fleetItems = 4096, 200, 256, 100_000

// fleetCatalogSQL inserts a given number of items with text ids, and the same number of blocks between users.
const fleetCatalogSQL = `
with k as (select n, (random() * 9e18)::bigint + 1 as id from generate_series(1, %d) n),
i as (insert into items (item_id, owner_id, item_type, level, state, hide_counts) select id, id, 1, 1, 1, false from k),
b as (insert into blocks (blocker_id, blocked_id) select n, n + 1 from k)
insert into text_ids (key_number, digest, name) select id, id, gen_random_uuid() from k`

// fleetCosts measures the operations whose load cannot be spread over more machines. The capacity model uses the results.
func (l *lab) fleetCosts() part {
	p := part{name: "fleet costs", about: fmt.Sprintf(
		`One client repeats a step that every process of a fleet takes; the load generator's CPU time is that process's.
Postgres is behind PgBouncer, which a large fleet needs.
Leases are those of %d partitions among %d aggregators, and heartbeats those of %d databases. Lookups come %d in a statement.`,
		fleetPartitions, fleetAggregators, fleetDatabases, pageSize)}
	f := &fleet{site: l.site(4, l.dataset(few))}
	f.name = "fleet"
	for _, c := range []struct {
		name, server string
		step         func(context.Context) (int, error)
	}{
		{"heartbeat", cache, f.readBeats},
		{"write probe", database, func(ctx context.Context) (int, error) { return 1, f.db.ProbeWrite(ctx) }},
		{"journal poll", database, f.pollJournal},
		{"slot map poll", database, func(ctx context.Context) (int, error) { _, _, err := f.db.SlotMap(ctx); return 1, err }},
		{"lease renewal", database, f.renew},
		{"blocks lookup", database, f.lookUp},
		{"end of a partition", broker, f.readEnds},
		{"probe", edgeStore, func(ctx context.Context) (int, error) { return 1, f.registers.Ping(ctx) }},
		{"scanned edge", edgeStore, f.scan},
	} {
		p.add("fleet", runner.Traffic(c.name), f, f.repeat(c.server, c.step))
	}
	p.add("fleet", "items", f, func(context.Context, time.Duration) (got runner.Sample, _ error) {
		got.Set(bytesEach, f.itemBytes)
		return got, nil
	})
	return p
}

// fleet is a [runner.Stage] that connects directly to the backends of tier 4, without a likectl server.
type fleet struct {
	*site

	opened    *lifecycle.Stack
	db        *postgres.Store
	journal   journal.Reader
	beats     store.Heartbeats
	log       store.Log
	registers *cassandra.Store

	itemBytes float64
	renewals  int
	cursor    []byte
}

var discard = slog.New(slog.DiscardHandler)

// Enter implements [runner.Stage].
func (f *fleet) Enter(ctx context.Context) error {
	f.opened = new(lifecycle.Stack)
	if err := f.site.Enter(ctx); err != nil { // it imports the edges to scan
		return err
	}
	if err := errors.Join(f.endRound(ctx), f.stop(&f.api), f.stop(&f.aggregator)); err != nil {
		return err
	}
	cfg, err := config.Load(f.config, nil)
	if err != nil {
		return err
	}
	return errors.Join(f.openDatabase(ctx), f.openBeats(ctx, cfg.Redis.Store()), f.openLog(ctx, cfg.Kafka.Store()), f.openRegisters(ctx, &cfg))
}

// Leave implements [runner.Stage].
func (f *fleet) Leave(ctx context.Context) error {
	return errors.Join(f.opened.Close(ctx, discard), f.system.Leave(ctx))
}

func (f *fleet) closeOnLeave(c io.Closer) {
	f.opened.Push("client", func(context.Context) error { return c.Close() })
}

func (f *fleet) openDatabase(ctx context.Context) (err error) {
	name := fmt.Sprint("fleet", f.renewals)
	pg := f.pg[0]
	if err = pg.Do(ctx, "postgres", "create database "+name); err == nil {
		_, err = postgres.SchemaUp(ctx, pg.DSN(name))
	}
	if err := cmp.Or(err, pg.Do(ctx, name, fmt.Sprintf(fleetCatalogSQL, fleetItems))); err != nil {
		return err
	}

	pooler, err := containers.OpenPgBouncer(ctx, pg.Addr(), 4)
	if err != nil {
		return err
	}
	f.closeOnLeave(pooler)
	pooled := strings.Replace(pg.DSN(name), pg.Addr(), pooler.Addr(), 1)
	if f.db, err = postgres.Open(ctx, postgres.Config{DSN: pooled, MaxConns: 4, Writers: 2, StatementTimeout: time.Minute, Cached: true}); err != nil {
		return err
	}
	f.closeOnLeave(f.db)
	f.journal = f.db.FollowJournal()

	for range 3 * fleetAggregators { // each aggregator renews three times: to join, to release leases, and to take over
		if _, err := f.renew(ctx); err != nil {
			return err
		}
	}

	// Measure the size of an item.
	conn, err := pgx.Connect(ctx, pg.DSN(name))
	if err != nil {
		return err
	}
	const size = "select (pg_total_relation_size('items') + pg_total_relation_size('text_ids'))::float8 / count(*) from items"
	return errors.Join(pg.Do(ctx, name, "vacuum analyze"), conn.QueryRow(ctx, size).Scan(&f.itemBytes), conn.Close(ctx))
}

func (f *fleet) openBeats(ctx context.Context, c redis.Config) error {
	c.Prefix, c.Timeout = "fleet:", time.Second
	r, err := redis.Open(ctx, c)
	if err != nil {
		return err
	}
	f.closeOnLeave(r)
	f.beats = r.HeartbeatsByDatabase(fleetDatabases, func() bool { return true })
	for n := 0; n < fleetDatabases && err == nil; n++ {
		var beats []store.Heartbeat
		for p := n; p < fleetPartitions; p += fleetDatabases {
			beats = append(beats, store.Heartbeat{Database: n, Partition: p, At: time.Now(), Applied: time.Now(), Epoch: 1, SetRun: time.Now().UnixMicro()})
		}
		err = f.beats.Heartbeat(ctx, beats)
	}
	return err
}

func (f *fleet) openLog(ctx context.Context, c kafka.Config) error {
	log, err := kafka.OpenLate(ctx, c, discard)
	f.log = log
	if err == nil {
		f.opened.Push("log", log.Close)
	}
	return err
}

func (f *fleet) openRegisters(ctx context.Context, cfg *config.Config) error {
	c, err := cfg.CassandraStore()
	if err != nil {
		return err
	}
	if f.registers, err = cassandra.Open(ctx, c); err == nil {
		f.closeOnLeave(f.registers)
	}
	return err
}

// repeat returns a measurement that calls step in a loop. Each call returns how many units of work it did.
func (f *fleet) repeat(server string, step func(context.Context) (int, error)) measure {
	return func(ctx context.Context, d time.Duration) (got runner.Sample, _ error) {
		theirs := bench.CPU(f.pids[server])
		own := bench.CPU(os.Getpid())
		began := time.Now()
		for time.Since(began) < d/2 {
			n, err := step(ctx)
			got.Done += int64(n)
			if err != nil {
				return got, err
			}
		}
		each := func(pid int, before time.Duration) float64 {
			return float64((bench.CPU(pid) - before).Microseconds()) / float64(max(1, got.Done))
		}
		got.Rate = float64(got.Done) / time.Since(began).Seconds()
		got.CPU = map[string]float64{server: each(f.pids[server], theirs), runner.Own: each(os.Getpid(), own)}
		return got, nil
	}
}

func (f *fleet) pollJournal(ctx context.Context) (int, error) {
	_, err := f.journal(ctx)
	return 1, err
}

func (f *fleet) renew(ctx context.Context) (int, error) {
	f.renewals++
	_, err := f.db.Lease(ctx, store.LeaseAsk{Topic: "fleet", Partitions: fleetPartitions + 1, Member: fmt.Sprint(f.renewals % fleetAggregators), TTL: time.Minute})
	return 1, err
}

func (f *fleet) lookUp(ctx context.Context) (int, error) {
	q := visibility.RowQuery{Limit: 100}
	for range pageSize {
		q.BlocksOf = append(q.BlocksOf, 1+rand.N[likes.UserID](20*fleetItems)) // one user in 20 has a block
	}
	_, _, err := f.db.CatalogRows(ctx, q)
	return pageSize, err
}

func (f *fleet) readBeats(ctx context.Context) (int, error) {
	all, err := f.beats.Heartbeats(ctx)
	return len(all), err
}

func (f *fleet) readEnds(ctx context.Context) (int, error) {
	all, err := f.log.Bounds(ctx)
	return len(all), err
}

func (f *fleet) scan(ctx context.Context) (int, error) {
	rows, next, err := f.registers.Scan(ctx, f.cursor, 5000)
	f.cursor = next
	return len(rows), err
}
