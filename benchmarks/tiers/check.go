package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"

	"github.com/jackc/pgx/v5"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/runner"
)

// maxScanned is the maximum number of edges that a check reads from Cassandra. If there are more, only some items
// are checked.
const maxScanned = 500_000

// endRound verifies the writes made since the last check. It also vacuums Postgres, so that autovacuum does not
// run during the next measurement.
func (s *system) endRound(ctx context.Context) (err error) {
	if !s.unchecked {
		return nil
	}
	if s.api != nil {
		err = s.check(ctx)
	}
	for _, pg := range s.pg {
		err = errors.Join(err, pg.Do(ctx, s.name, "vacuum analyze"))
	}
	s.unchecked = err != nil
	return err
}

// check verifies that the counts match the stored edges, and that the edges match the acknowledged likes.
func (s *system) check(ctx context.Context) error {
	if s.tier >= 3 && s.aggregator == nil {
		return nil
	}
	if err := s.drain(ctx); err != nil {
		return err
	}
	if s.audit != nil {
		return s.audit(ctx)
	}
	var all runner.Account
	for _, pg := range s.pg {
		audit := func() (runner.Account, error) { return pg.Audit(ctx, s.name, baseline.Registers()) }
		if s.tier >= 4 {
			audit = func() (runner.Account, error) { return s.auditCassandra(ctx) }
		}
		a, err := audit()
		if err != nil {
			return err
		}
		all = runner.Account{Edges: all.Edges + a.Edges, Counted: all.Counted + a.Counted, Drifted: all.Drifted + a.Drifted}
	}
	return all.Settle(s.edges, s.unsure)
}

func (s *system) auditCassandra(ctx context.Context) (a runner.Account, err error) {
	var item, count int64
	left := map[int64]int64{} // each item's count minus the edges found for it
	rows, _ := s.pools[0].Query(ctx, "select item_id, sum(count)::bigint from edge_counts group by 1")
	if _, err := pgx.ForEachRow(rows, []any{&item, &count}, func() error {
		left[item], a.Counted = count, a.Counted+count
		return nil
	}); err != nil {
		return a, err
	}
	if a.Counted > maxScanned {
		args := []string{"reconcile", "--dry-run"}
		for item := range 2 * runner.Popular {
			args = append(args, "--item", fmt.Sprint("post:", 1+item))
		}
		_, err := s.admin(ctx, args...)
		a.Edges = a.Counted
		return a, wrongIfDrifted(err)
	}
	edges, err := s.scanEdges(ctx)
	if err != nil {
		return a, err
	}
	for item, n := range edges {
		left[item], a.Edges = left[item]-n, a.Edges+n
	}
	for _, n := range left {
		if n != 0 {
			a.Drifted++
		}
	}
	return a, nil
}

// wrongIfDrifted adds [runner.ErrWrong] to err if `likectl reconcile` found a difference.
func wrongIfDrifted(err error) error {
	const drifted = 4
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == drifted {
		return errors.Join(runner.ErrWrong, err)
	}
	return err
}
