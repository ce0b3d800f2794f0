package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/load"
	"likectl/benchmarks/runner"
	"likectl/pkg/retry"
)

const restart runner.Traffic = "restart"

var restartPart = part{
	name: string(restart), optional: true, rounds: fewRounds,
	about: `Visitors who come and go, at a fixed rate, while Postgres restarts. A tier has three instances and no replica.
A *partial* feed lacks items. One with *counts_only* has them all, but not all of the viewer's own reactions.`,
}

const (
	// stoppedFor is the time from the signal to the new start. With that start, Postgres is down for about a second.
	stoppedFor = 700 * time.Millisecond
	// recoveryTime is how long the visits go on once Postgres is back.
	recoveryTime = 5 * time.Second
)

func (y *yardstick) throughRestart(ctx context.Context, _ time.Duration) (runner.Sample, error) {
	pg, err := use(ctx, y.lab, y.setup+y.kind, baseline.OpenPostgres)
	if err != nil {
		return runner.Sample{}, err
	}
	got, err := y.visitThroughRestart(ctx, &y.audience, pg, y.address)
	y.pids[database] = pg.PID
	return got, err
}

func (s *site) throughRestart(ctx context.Context, _ time.Duration) (got runner.Sample, err error) {
	all := [3]*instance{s.api}
	for i := 1; i < len(all); i++ {
		name := fmt.Sprint("instance", i)
		all[i], err = s.serve(ctx, name, "api")
		if err != nil {
			return got, err
		}
		delete(s.pids, name)
		defer func() { err = errors.Join(err, all[i].Stop()) }()
	}
	s.unchecked = true
	got, err = s.visitThroughRestart(ctx, &s.audience, s.pg[0], all[0].Addr, all[1].Addr, all[2].Addr)
	s.pids[database] = s.pg[0].PID
	for _, one := range all {
		err = errors.Join(err, one.awaitEmptySpool(ctx))
	}
	return got, err
}

func (p *instance) awaitEmptySpool(ctx context.Context) error {
	return eventually(ctx, "the spool is empty", 100*time.Millisecond, func() (bool, error) {
		m, err := p.metrics(ctx)
		return m.sum("likectl_spool_operations") == 0, err
	})
}

// visitThroughRestart divides visits among the addresses, restarts Postgres, and counts the incomplete responses.
func (l *lab) visitThroughRestart(ctx context.Context, users *audience, pg *baseline.Postgres, addresses ...string) (got runner.Sample, err error) {
	visitors, err := l.crowd(users, 1)
	if err != nil {
		return got, err
	}
	// Otherwise the length of the shutdown would depend on earlier writes.
	if err := pg.Do(ctx, "postgres", "checkpoint"); err != nil {
		return got, err
	}
	var running errgroup.Group
	runs := make([]load.Result, len(addresses))
	for i, address := range addresses {
		share := visitors.at(address, l.visitRate/float64(len(addresses)), pageWarmup+time.Second+recoveryTime)
		share.Connections = singles // a request that waited for a connection would miss the outage
		running.Go(func() (err error) {
			runs[i], err = load.Run(ctx, share)
			return err
		})
	}
	down, err := restartAfter(ctx, pg, pageWarmup)
	err = errors.Join(err, running.Wait())
	if err != nil {
		return got, err
	}
	got.Set("down_s", down.Seconds())
	for _, run := range runs {
		got.Done += run.Due
		got.Rate += float64(run.Due) / run.Took.Seconds()
		addShortfalls(&got, run)
	}
	return got, nil
}

// restartAfter restarts Postgres after a delay, and returns how long it was down.
func restartAfter(ctx context.Context, pg *baseline.Postgres, delay time.Duration) (down time.Duration, err error) {
	if err := retry.Sleep(ctx, delay); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := pg.Shutdown(ctx); err != nil {
		return 0, err
	}
	time.Sleep(stoppedFor - time.Since(began))
	if err := pg.StartAgain(ctx); err != nil {
		return 0, err
	}
	down = time.Since(began)
	pg.PID, err = pg.ProcessID(ctx)
	return down, err
}
