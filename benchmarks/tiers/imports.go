package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/process"
	"likectl/benchmarks/runner"
	"likectl/pkg/likes"
)

// The names of the import cases in the results, followed by two keys of Sample.Extra.
const (
	intoEmbedded = "import embedded"
	intoPostgres = "import into Postgres"
	byCopy       = "import by COPY"

	seconds    = "seconds"
	peakMemory = "peak_memory_MB"
)

// fewLines and manyLines are the sizes of the imports.
const fewLines, manyLines = 100_000, 1_000_000

func lines(n int) runner.Traffic { return runner.Traffic(fmt.Sprint(n, " lines")) }

// imports measures `likectl import` into empty stores.
func (l *lab) imports() part {
	p := part{name: "import", rounds: someRounds, timeout: 150 * time.Second, about: "`likectl import` of a CSV file into an empty store, from start to exit. " +
		"The likes are those of *spread*, in random order.\nCOPY gets the same likes in the same order, in binary, and their counts; the tables and indexes are likectl's."}
	few, many := l.scaled(fewLines), l.scaled(manyLines)
	for _, n := range []int{few, many} {
		p.add(intoEmbedded, lines(n), l, func(ctx context.Context, _ time.Duration) (runner.Sample, error) { return l.importEmbedded(ctx, n) })
	}
	add := func(system string, n int, run func(ctx context.Context, dsn string, n int) (runner.Sample, error)) {
		p.add(system, lines(n), l, func(ctx context.Context, _ time.Duration) (runner.Sample, error) {
			pg, err := use(ctx, l, "peer", baseline.OpenPostgres)
			if err != nil {
				return runner.Sample{}, err
			}
			return pg.Round(ctx, baseline.Registers(), func(name string) (runner.Sample, int64, error) {
				meter := runner.NewMeter(false, map[string]int{database: pg.PID})
				got, err := run(ctx, pg.DSN(name), n)
				if err == nil {
					got.CPU[database] = meter.PerLike(got.Done)[database]
				}
				return got, 0, err
			})
		})
	}
	into := func(ctx context.Context, dsn string, n int) (runner.Sample, error) {
		return l.importFile(ctx, n, "--dsn", dsn, "--data", l.Data)
	}
	add(intoPostgres, few, into)
	add(intoPostgres, many, into)
	add(byCopy, many, copyLines)
	return p
}

// randomLikes returns n likes drawn from runner.Spread. The same seed gives the same likes.
func randomLikes(n int, seed uint64) iter.Seq[likes.Edge] {
	return func(yield func(likes.Edge) bool) {
		pick := runner.SeededPicker(runner.Spread, seed)
		for range n {
			if !yield(edge(pick.Like())) {
				return
			}
		}
	}
}

// csv writes likes to a file and returns its path.
func (l *lab) csv(edges iter.Seq[likes.Edge]) (string, error) {
	path, text := filepath.Join(l.Dir, "likes.csv"), []byte("user_id,item_id,item_type\n")
	for e := range edges {
		text = fmt.Appendf(text, "%d,%d,post\n", int64(e.User), int64(e.Item.ID))
	}
	return path, os.WriteFile(path, text, 0o600)
}

func (l *lab) importFile(ctx context.Context, n int, into ...string) (runner.Sample, error) {
	file, err := l.csv(randomLikes(n, 1))
	if err != nil {
		return runner.Sample{}, err
	}
	var said strings.Builder
	cmd := exec.CommandContext(ctx, l.Likectl, append([]string{"import", file}, into...)...)
	cmd.Stderr = &said
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return runner.Sample{}, err
	}
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()
	var peak int64 // peak memory is polled, because a child's rusage inherits the peak of its parent
	for {
		select {
		case <-time.After(20 * time.Millisecond):
			peak = max(peak, process.PeakMemory(cmd.Process.Pid))
		case err := <-ended:
			if err != nil {
				return runner.Sample{}, fmt.Errorf("likectl import: %w: %s", err, said.String())
			}
			got := timed(n, began)
			got.CPU[api] = runner.PerOne(cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), got.Done)
			got.Set(peakMemory, float64(peak)/1e6)
			return got, nil
		}
	}
}

func (l *lab) importEmbedded(ctx context.Context, n int) (got runner.Sample, err error) {
	data := filepath.Join(l.Dir, "embedded")
	defer func() { err = errors.Join(err, os.RemoveAll(data)) }()
	if got, err = l.importFile(ctx, n, "--data", data, "--create"); err != nil {
		return got, err
	}
	if _, err := l.Command(ctx, nil, "reconcile", "--all", "--dry-run", "--max-rate", "10000000", "--data", data); err != nil {
		return got, wrongIfDrifted(err)
	}
	exported, err := l.Command(ctx, nil, "export", "--data", data)
	if err != nil {
		return got, err
	}
	edges := int64(strings.Count(exported, "\n")) // the header adds one newline and Command trims one
	return got, runner.Account{Edges: edges, Counted: edges}.Settle(got.Done, 0)
}

func copyLines(ctx context.Context, dsn string, n int) (runner.Sample, error) {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return runner.Sample{}, err
	}
	began := time.Now()
	_, err = copyEdges(ctx, conn, randomLikes(n, 1))
	return timed(n, began), errors.Join(err, conn.Close(ctx))
}

func timed(n int, began time.Time) runner.Sample {
	took := time.Since(began).Seconds()
	return runner.Sample{Done: int64(n), Rate: float64(n) / took, CPU: map[string]float64{}, Extra: map[string]float64{seconds: took}}
}
