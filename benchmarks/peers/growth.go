package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/process"
	"likectl/benchmarks/runner"
	"likectl/benchmarks/workload"
)

// preloadedDB is a likectl database that was filled with likes in advance. All rounds reuse it.
type preloadedDB struct {
	name string
	rows int64
}

// preload creates a database with the given number of likes. Item 1 gets a tenth of them, and the other items get nine
// each.
func (l *lab) preload(ctx context.Context, rows int64) (g preloadedDB, err error) {
	g.rows = rows
	if g.name, err = l.pg.Fresh(ctx, baseline.Registers()); err != nil {
		return g, err
	}
	// Insert in primary key order, as a bulk load would. One microsecond is 4096 units of a likes.Clock.
	return g, l.pg.Do(ctx, g.name, fmt.Sprintf(`insert into edges (item_id, user_id, clock, liked_at, counter, item_type, liked, was)
		select item, n, n * 4096, to_timestamp(n / 1e6), 1, 1, true, false
		from (select case when n %% 10 = 0 then 1 else 2 + n / 10 end as item, n from generate_series(1, %d::bigint) n) l order by item, n`, rows),
		`insert into counters (item_id, count, version, counter, item_type)
		select item_id, count(*), 1, counter, item_type from edges group by counter, item_type, item_id order by 1`,
		"vacuum analyze edges", "vacuum analyze counters", "checkpoint")
}

// The load used to measure read latency on an otherwise idle server.
const (
	readRate        = 500
	readConnections = 8
)

// onPreloaded starts likectl on the preloaded database g, runs the callback, and stops the server.
func (l *lab) onPreloaded(ctx context.Context, g preloadedDB, do func(p *process.Process) (runner.Sample, error)) (runner.Sample, error) {
	p, err := l.serve(ctx, g.name)
	if err != nil {
		return runner.Sample{}, err
	}
	s, err := do(p)
	if err = errors.Join(err, p.Stop()); err != nil {
		return s, fmt.Errorf("%w\n%s", err, p.Tail())
	}
	return s, nil
}

// measureGrowth measures write throughput and then read latency on the preloaded database g. It does not verify the counts;
// auditPreloaded does that after the last round.
func (l *lab) measureGrowth(ctx context.Context, g preloadedDB, connections int, d time.Duration) (s runner.Sample, err error) {
	s, err = l.measureWrites(ctx, g, connections, d)
	if err != nil {
		return s, err
	}
	_, err = l.onPreloaded(ctx, g, func(p *process.Process) (runner.Sample, error) {
		for name, source := range map[string]func(int) runner.Script{
			"count_p99_ms": runner.Get(p.Addr, "/v1/count?item_type=post&item_id=1", `"counts"`),
			"has_p99_ms":   l.readScripts(p.Addr, "has", g),
		} {
			read, _, err := drive(ctx, p.Addr, readConnections, readRate, d, l.pids(p), source)
			if err != nil {
				return s, err
			}
			s.Set(name, read.P99)
		}
		return s, nil
	})
	return s, err
}

// measureWrites sends the write requests of the default workload, and measures their rate and WAL volume.
func (l *lab) measureWrites(ctx context.Context, g preloadedDB, connections int, d time.Duration) (s runner.Sample, err error) {
	before, err := l.pg.ReadLog(ctx, g.name)
	if err != nil {
		return s, err
	}
	s, err = l.onPreloaded(ctx, g, func(p *process.Process) (runner.Sample, error) {
		s, _, err := drive(ctx, p.Addr, connections, 0, d, l.pids(p), l.writes(p.Addr, g))
		return s, err
	})
	if err != nil {
		return s, err
	}
	after, err := l.pg.ReadLog(ctx, g.name)
	s.WAL = float64(after.Bytes-before.Bytes) / float64(max(1, s.Done))
	s.Syncs = float64(after.Syncs-before.Syncs) / float64(max(1, s.Done))
	return s, err
}

// writes returns scripts that send only the write requests of the default workload.
func (l *lab) writes(addr string, g preloadedDB) func(int) runner.Script {
	mix, err := workload.Named("write")
	if err != nil {
		panic(err) // cannot happen: the workload is built in
	}
	target := workload.Target{Host: addr, Token: l.Token, ItemType: "post"}
	of := workload.Population{Users: runner.Users - 1, Items: g.rows / 10}
	seed := uint64(time.Now().UnixNano()) //nolint:gosec // any seed works if it differs between rounds
	return func(connection int) runner.Script {
		source := workload.NewSource(target, mix, of, seed, connection)
		return runner.Script{
			Good: func(status int, body []byte) bool { return source.Answered(workload.Write, status, body) == "" },
			Next: func(b []byte) ([]byte, int64) {
				b, _ = source.Next(b)
				return b, 1
			},
		}
	}
}

// readScripts returns scripts that send the named read workload, using the users and items of g.
func (l *lab) readScripts(addr, name string, g preloadedDB) func(int) runner.Script {
	mix, err := workload.Named(name)
	if err != nil {
		panic(err) // cannot happen: the workload is built in
	}
	target := workload.Target{Host: addr, Token: l.Token, ItemType: "post"}
	return func(connection int) runner.Script {
		source := workload.NewSource(target, mix, workload.Population{Users: g.rows, Items: g.rows / 10}, 1, connection)
		return runner.Script{Good: runner.EveryEntry, Next: func(b []byte) ([]byte, int64) {
			b, _ = source.Next(b)
			return b, 1
		}}
	}
}

// measureCounts measures how fast counts are read from the preloaded database g. Each request asks for the most popular item
// or, if pages is true, for 50 items.
func (l *lab) measureCounts(ctx context.Context, g preloadedDB, pages bool, connections int, d time.Duration) (runner.Sample, error) {
	return l.onPreloaded(ctx, g, func(p *process.Process) (runner.Sample, error) {
		source := runner.Get(p.Addr, "/v1/count?item_type=post&item_id=1", `"counts"`)
		if pages {
			source = l.readScripts(p.Addr, "counts", g)
		}
		s, _, err := drive(ctx, p.Addr, connections, 0, d, l.pids(p), source)
		return s, err
	})
}

// cycle forces a checkpoint, and then measures the WAL bytes per like. This figure falls over time, because Postgres
// writes a whole page to the WAL only on its first change after a checkpoint. Sample.WAL holds the average of the
// whole run, and Sample.Extra that of the last quarter.
func (l *lab) cycle(ctx context.Context, g preloadedDB, connections int, d time.Duration) (s runner.Sample, err error) {
	if err := l.pg.Do(ctx, g.name, "checkpoint"); err != nil {
		return s, err
	}
	const parts = 4
	var bytes, done int64
	for range parts {
		part, err := l.measureWrites(ctx, g, connections, d/parts)
		if err != nil {
			return s, err
		}
		bytes, done = bytes+int64(part.WAL*float64(part.Done)), done+part.Done
		s = part
	}
	s.Extra = map[string]float64{"last_wal_bytes": s.WAL, "seconds": d.Seconds()}
	s.WAL, s.Done = float64(bytes)/float64(max(1, done)), done
	return s, nil
}

// auditPreloaded checks every count in the preloaded database g against its edges.
func (l *lab) auditPreloaded(ctx context.Context, g preloadedDB) error {
	a, err := l.pg.Audit(ctx, g.name, baseline.Registers())
	if err != nil {
		return err
	}
	return a.Settle(a.Edges, 0)
}
