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
	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// imported is how many likes a system has before it is migrated under load, and copied how many without.
const imported, copied = 20_000, 100_000

// moves measures `likectl migrate` between neighbouring tiers under load.
func (l *lab) moves() part {
	p := part{name: "moves", optional: true, rounds: 1, timeout: 10 * time.Minute, about: `Migrations of one instance under *spread*, open loop, at a third of the rate that the slower tier sustains.
*p99_at_rest_ms* is that tier at the same rate.
The two copies have no other traffic. *import_per_s* is the rate at which the target then imports as many likes.`}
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
			return got, err
		})
	}
	for _, move := range [][2]int{{3, 4}, {4, 3}} {
		from, to := move[0], move[1]
		p.add(fmt.Sprint("moves, copy into tier ", to), runner.Spread, nil, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			return l.system(fmt.Sprint("copy", to), from, nil).copyAtRest(ctx, to, d)
		})
	}
	return p
}

// copyAtRest times three steps without other traffic: the copy of the edges, the rest of the migration, and an
// import of as many likes. The copy and the import last until the target has counted all edges.
func (s *system) copyAtRest(ctx context.Context, to int, d time.Duration) (got runner.Sample, err error) {
	defer func() { err = errors.Join(err, s.Leave(ctx)) }()
	target, err := s.beforeMove(ctx, to, copied)
	if err != nil {
		return got, err
	}
	edges := map[likes.Edge]bool{}
	counted := func(seed uint64) error {
		for e := range randomLikes(s.scaled(copied), seed) {
			edges[e] = true
		}
		total := map[int]string{3: "count(*) = $1 from edges", 4: "coalesce(sum(count), 0) = $1 from edge_counts"}[to]
		return eventually(ctx, "the target has counted all edges", 100*time.Millisecond, func() (done bool, err error) {
			err = s.pools[0].QueryRow(ctx, "select "+total, len(edges)).Scan(&done)
			return done, err
		})
	}
	if got, err = s.copyTo(ctx, target, d); err != nil {
		return got, err
	}
	began := time.Now()
	err = s.profiled(ctx, "verify", d, func() error {
		_, err := s.admin(ctx, "migrate", "run", "--target", target, "--execute")
		return err
	})
	if got.Set("verify_and_switch_seconds", time.Since(began).Seconds()); err == nil {
		err = counted(1)
	}
	if began = time.Now(); err == nil {
		err = errors.Join(s.importLikes(ctx, copied, 2), counted(2))
	}
	got.Set("import_per_s", timed(s.scaled(copied), began).Rate)
	return got, err
}

// copyTo starts a migration, and measures its copy.
func (s *system) copyTo(ctx context.Context, target string, d time.Duration) (got runner.Sample, err error) {
	starting, waiting := errgroup.WithContext(ctx)
	starting.Go(func() error { _, err := s.admin(ctx, "migrate", "start", "--target", target, "--execute"); return err })
	reached := func(condition string) error {
		return eventually(waiting, condition, 50*time.Millisecond, func() (done bool, err error) {
			err = s.pools[0].QueryRow(ctx, "select exists(select from likectl_migration where "+condition+")").Scan(&done)
			return done, err
		})
	}
	err = reached("record->'checkpoints'->'relay' is not null")
	err = errors.Join(err, s.profiled(ctx, "copy", d, func() error {
		meter, began := runner.NewMeter(false, s.pids), time.Now()
		err := reached("record->>'step' = 'prepared'")
		got = timed(s.scaled(copied), began)
		got.CPU = meter.PerLike(got.Done)
		return err
	}))
	return got, errors.Join(starting.Wait(), err)
}

// atRest measures the latency of a tier without a migration, at a third of its highest write rate.
func (s *system) atRest(ctx context.Context, d time.Duration) (got runner.Sample, err error) {
	defer func() { err = errors.Join(err, s.Leave(ctx)) }()
	if err := s.Enter(ctx); err != nil {
		return got, err
	}
	if err := errors.Join(s.importLikes(ctx, imported, 1), s.drain(ctx)); err != nil {
		return got, err
	}
	fastest, err := s.fastest(ctx, runner.Spread)
	if err != nil {
		return got, err
	}
	l, _ := s.writes(runner.Spread, d)
	l.Rate, l.Warmup = fastest/3, warmup
	got, err = s.write(ctx, l)
	got.Rate = l.Rate
	return got, err
}

func (s *system) importLikes(ctx context.Context, n int, seed uint64) error {
	s.edges = int64(s.scaled(n))
	file, err := s.csv(randomLikes(int(s.edges), seed))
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
		err = s.importLikes(ctx, n, 1)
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
