package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/process"
	"likectl/benchmarks/harness/runner"
	"likectl/pkg/base/batch"
	"likectl/pkg/base/clock"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store/postgres"
	"likectl/testcontainers/support/porttest"
	"likectl/tiers"
	"likectl/tiers/tier1"
)

// openService opens tier 1 over a database as `likectl serve` does.
func (l *lab) openService(ctx context.Context, name string) (*tier1.Service, *postgres.Store, error) {
	c := config.Default()
	db, err := postgres.Open(ctx, postgres.Config{
		DSN: l.pg.DSN(name), MaxConns: c.Postgres.MaxConns, StatementTimeout: c.Postgres.StatementTimeout,
		Writers: c.Writers(),
	})
	if err != nil {
		return nil, nil, err
	}
	lanes := func(b config.Batch) batch.Config {
		return batch.Config{Lanes: b.Lanes, MaxBatch: b.MaxBatch, MaxQueue: b.MaxQueue, FlushTimeout: b.Timeout, Lead: true}
	}
	s, err := tier1.Start( //nolint:contextcheck // background writes must outlive ctx; Close stops them
		db, clock.New(1), tiers.Contract(tiers.Postgres), writepath.Config{
			Issue: lanes(c.Write), Replay: lanes(c.Replay), Tally: lanes(c.Tally), Retention: c.Events.Retention, Spread: true,
			Width: batch.NewTimedWidth(c.Write.Lanes, writepath.LaneTime, func() bool { return false }),
		}, writepath.Hooks{})
	if err != nil {
		return nil, nil, errors.Join(err, db.Close())
	}
	return s, db, nil
}

func edge(item, user int64) likes.Edge {
	return likes.Edge{Counter: likes.Likes, User: likes.UserID(user), Item: likes.Item{Type: 1, ID: likes.ItemID(item)}}
}

// inProcess measures n goroutines that call the service directly, without HTTP. Each call stores one like durably.
func (l *lab) inProcess(ctx context.Context, t runner.Traffic, n int, d time.Duration) (runner.Sample, error) {
	return l.pg.Round(ctx, baseline.Registers(), func(name string) (s runner.Sample, unsure int64, err error) {
		service, db, err := l.openService(ctx, name)
		if err != nil {
			return s, 0, err
		}
		pickers := make([]*runner.Picker, n)
		for i := range pickers {
			pickers[i] = runner.NewPicker(t)
		}
		m := runner.NewMeter(true, map[string]int{runner.Database: l.pg.PID})
		s, err = runner.Callers(ctx, n, d, func(ctx context.Context, i int) error {
			return service.Apply(ctx, []likes.Mutation{{Op: likes.Set, Edge: edge(pickers[i].Like())}})[0].Err
		})
		s.CPU = m.PerLike(s.Done)
		return s, 0, errors.Join(err, service.Close(context.WithoutCancel(ctx)), db.Close())
	})
}

// serve starts `likectl serve` on the named database. It disables rate limits, because all load comes from one address.
func (l *lab) serve(ctx context.Context, name string) (*process.Process, error) {
	admin, err := porttest.Addr(ctx)
	if err != nil {
		return nil, err
	}
	env := []string{"LIKECTL_POSTGRES_DSN=" + l.pg.DSN(name), "LIKECTL_LIMITS_ENABLED=false", "LIKECTL_LOG_LEVEL=warn"}
	return process.Start(ctx, l.Dir, env, l.Likectl, func(addr string) []string {
		return []string{"serve", "--listen", addr, "--admin-listen", admin, "--data", l.Data}
	})
}

// overHTTP measures a real likectl process over HTTP. Each request carries batchOf likes. If that is more than one, the
// requests go to /v1/likes:batch.
func (l *lab) overHTTP(ctx context.Context, t runner.Traffic, connections, batchOf int, d time.Duration) (runner.Sample, error) {
	return l.pg.Round(ctx, baseline.Registers(), func(name string) (s runner.Sample, unsure int64, err error) {
		p, err := l.serve(ctx, name)
		if err != nil {
			return s, 0, err
		}
		s, unsure, err = drive(ctx, p.Addr, connections, d, l.pids(p), l.likes(p.Addr, t, batchOf))
		if err = errors.Join(err, p.Stop()); err != nil {
			return s, 0, fmt.Errorf("%w\n%s", err, p.Tail())
		}
		return s, unsure, nil
	})
}

func (l *lab) pids(p *process.Process) map[string]int {
	return map[string]int{runner.Server: p.PID(), runner.Database: l.pg.PID}
}

// likes returns scripts that send batchOf likes per request.
func (l *lab) likes(addr string, t runner.Traffic, batchOf int) func(int) runner.Script {
	return func(int) runner.Script { return runner.Likes(addr, l.Token, batchOf, runner.NewPicker(t).Like) }
}

// drive sends requests for d in a closed loop.
func drive(ctx context.Context, addr string, connections int, d time.Duration, pids map[string]int, script func(int) runner.Script) (runner.Sample, int64, error) {
	return runner.Drive(ctx, runner.Load{
		Address: addr, Connections: connections, Duration: d, Warmup: time.Duration(runner.Warmup * float64(d)), PIDs: pids, Script: script,
	})
}
