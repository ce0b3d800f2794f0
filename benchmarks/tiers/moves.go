package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/runner"
	migration "likectl/migrate"
	"likectl/pkg/retry"
)

// imported is how many likes a system has before it is migrated.
const imported = 20_000

// moves measures `likectl migrate` between neighbouring tiers under load.
func (l *lab) moves() part {
	p := part{name: "moves", optional: true, rounds: 1, timeout: 10 * time.Minute, about: `Migrations of one instance under *spread*, open loop, at a third of the rate that the slower tier sustains.
*p99_at_rest_ms* is that tier at the same rate; *import_per_s* is the target's rate of import.
*copy into tier 4* has no other traffic; compare its rate with *tier 4, batch*.`}
	rests := map[int]runner.Sample{}
	for _, move := range [][2]int{{1, 2}, {2, 3}, {3, 4}, {4, 3}, {3, 2}, {2, 1}} {
		from, to := move[0], move[1]
		p.add(fmt.Sprintf("moves, tier %d to %d", from, to), runner.Spread, nil, func(ctx context.Context, d time.Duration) (got runner.Sample, err error) {
			for _, tier := range move {
				if rests[tier].Done > 0 {
					continue
				}
				if rests[tier], err = l.system(fmt.Sprint("rest", tier), tier, nil).atRest(ctx, d); err != nil {
					return got, err
				}
			}
			slower := rests[from]
			if rests[to].Rate < slower.Rate {
				slower = rests[to]
			}
			got, err = l.system(fmt.Sprintf("move%d_%d", from, to), from, nil).move(ctx, to, slower.Rate)
			got.Set("p99_at_rest_ms", slower.P99)
			got.Set("import_per_s", rests[to].Extra["import_per_s"])
			return got, err
		})
	}
	p.add("moves, copy into tier 4", runner.Spread, nil, func(ctx context.Context, _ time.Duration) (runner.Sample, error) {
		return l.system("copy", 3, nil).copyAtRest(ctx)
	})
	return p
}

// copyAtRest measures how fast a migration copies edges into tier 4 when there is no other traffic. The measurement
// lasts from the start of the copy until tier 4 has counted all edges.
func (s *system) copyAtRest(ctx context.Context) (got runner.Sample, err error) {
	defer func() { err = errors.Join(err, s.Leave(ctx)) }()
	target, err := s.beforeMove(ctx, 4, 3*imported)
	if err != nil {
		return got, err
	}
	starting, waiting := errgroup.WithContext(ctx)
	starting.Go(func() error { _, err := s.admin(ctx, "migrate", "start", "--target", target, "--execute"); return err })
	reached := func(condition string) error {
		return eventually(waiting, condition, 50*time.Millisecond, func() (done bool, err error) {
			err = s.pools[0].QueryRow(ctx, "select exists(select from likectl_migration where "+condition+")").Scan(&done)
			return done, err
		})
	}
	err = reached("record->'checkpoints'->'relay' is not null")
	began := time.Now()
	err = errors.Join(err, reached("record->>'step' = 'prepared'"))
	took := time.Since(began).Seconds()
	if err := errors.Join(starting.Wait(), err); err != nil {
		return got, err
	}
	var want int64
	err = s.pools[0].QueryRow(ctx, "select (select sum(count) from edge_counts)::bigint, (select count(*) from edges)").Scan(&got.Done, &want)
	if err == nil && got.Done != want {
		err = fmt.Errorf("tier 4 has counted %d of %d edges", got.Done, want)
	}
	got.Rate = float64(got.Done) / took
	got.Set(seconds, took)
	return got, err
}

// atRest measures a tier without a migration: its import rate, and its latency at a third of its highest write rate.
func (s *system) atRest(ctx context.Context, d time.Duration) (got runner.Sample, err error) {
	defer func() { err = errors.Join(err, s.Leave(ctx)) }()
	if err := s.Enter(ctx); err != nil {
		return got, err
	}
	began := time.Now()
	if err := errors.Join(s.importLikes(ctx, imported), s.drain(ctx)); err != nil {
		return got, err
	}
	imports := float64(s.edges) / time.Since(began).Seconds()
	fastest, err := s.fastest(ctx, runner.Spread)
	if err != nil {
		return got, err
	}
	l, _ := s.writes(runner.Spread, d)
	l.Rate, l.Warmup = fastest/3, warmup
	got, err = s.write(ctx, l)
	got.Rate = l.Rate
	got.Set("import_per_s", imports)
	return got, err
}

func (s *system) importLikes(ctx context.Context, n int) error {
	s.edges = int64(s.scaled(n))
	file, err := s.csv(randomLikes(int(s.edges), 1))
	if err == nil {
		_, err = s.admin(ctx, "import", file)
	}
	if s.aggregator != nil {
		s.aggregator.due += s.edges
	}
	return err
}

// beforeMove starts one process with all roles and imports n likes. It returns the path of the target tier's configuration.
func (s *system) beforeMove(ctx context.Context, to, n int) (string, error) {
	if err := s.prepare(ctx, max(s.tier, to)); err != nil {
		return "", err
	}
	target, err := s.configure(ctx, to, s.name+"_target")
	if err == nil {
		err = s.startAPI(ctx, "api,aggregator,reconciler")
	}
	if err == nil {
		err = s.importLikes(ctx, n)
	}
	if err == nil && s.tier >= 3 {
		err = s.applied(ctx)
	}
	return target, err
}

// move measures the migration of a single process while likes arrive at the given rate.
func (s *system) move(ctx context.Context, to int, rate float64) (got runner.Sample, err error) {
	defer func() { err = errors.Join(err, s.Leave(ctx)) }()
	target, err := s.beforeMove(ctx, to, imported)
	if err != nil {
		return got, err
	}
	l, _ := s.writes(runner.Spread, time.Hour)
	l.Address, l.Rate, l.Warmup = s.api.Addr, rate, warmup
	loading, stop := context.WithCancel(ctx)
	var sending errgroup.Group
	var failed int64
	sending.Go(func() (err error) {
		got, failed, err = runner.Drive(loading, l)
		return err
	})
	_ = retry.Sleep(ctx, warmup) // if ctx ends, the migration below reports the error
	figures, err := s.migrate(ctx, target)
	stop()
	if ended := sending.Wait(); err != nil || !errors.Is(ended, context.Canceled) {
		return got, errors.Join(err, ended)
	}
	figures["failed"], figures[runner.Slowest] = float64(failed), got.Extra[runner.Slowest]
	_, err = s.admin(ctx, "reconcile", "--all", "--dry-run")
	return runner.Sample{Rate: got.Rate, Done: got.Done, P99: got.P99, Extra: figures}, wrongIfDrifted(err)
}

// migrate runs a migration and returns its duration. If the migration copies edges, it also returns the copy rate.
func (s *system) migrate(ctx context.Context, target string) (figures map[string]float64, err error) {
	step := func(action string) (string, error) {
		return s.admin(ctx, "migrate", action, "--target", target, "--execute", "--output", "json")
	}
	figures, began := map[string]float64{}, time.Now()
	said, err := step("start")
	var status migration.Status
	if err == nil {
		err = json.Unmarshal([]byte(said), &status)
	}
	if err == nil && status.Record.Copies() {
		var backfill struct{ Rows float64 }
		err = json.Unmarshal(status.Record.Checkpoints["backfill"], &backfill)
		figures["copied_per_s"] = backfill.Rows / time.Since(began).Seconds()
	}
	if err == nil {
		_, err = step("run")
	}
	figures[seconds] = time.Since(began).Seconds()
	return figures, err
}
