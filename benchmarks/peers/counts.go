package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/process"
	"likectl/benchmarks/harness/runner"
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

// readScripts returns scripts that read pages of counts, using the users and items of g.
func (l *lab) readScripts(addr string, g preloadedDB) func(int) runner.Script {
	mix, err := workload.Named("counts")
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
			source = l.readScripts(p.Addr, g)
		}
		s, _, err := drive(ctx, p.Addr, connections, d, l.pids(p), source)
		return s, err
	})
}
