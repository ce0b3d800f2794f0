package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/report"
	"likectl/benchmarks/result"
	"likectl/cmd/internal/cli"
)

// tierOptions holds the options of `likectl bench --tier`.
type tierOptions struct {
	tiers    []int
	duration time.Duration
	report   string
	output   cli.Output
}

// tierResult is the search of one tier.
type tierResult struct {
	Tier int     `json:"tier"`
	Peak float64 `json:"peak"`
	bench.Capacity
}

const realServerAdvice = `
To measure a real server, start it empty with LIKECTL_LIMITS_ENABLED=false, and run in its folder:
  likectl bench capacity --workload write
`

// runTiers measures a throwaway service of each tier. An interrupt or a failure keeps the tiers that are complete.
func runTiers(ctx context.Context, out, errOut io.Writer, o tierOptions) error {
	results, err := measureTiers(ctx, newDisplay(errOut), o)
	cancelled := err != nil && (ctx.Err() != nil || errors.Is(err, errInterrupted))
	if cancelled {
		done := fmt.Sprintf("%d of %s", len(results), cli.Count(int64(len(o.tiers)), "tier"))
		err = cli.WithCode(cli.Interrupted, fmt.Errorf("interrupted after %s; the test data is deleted", done))
	}
	if len(results) == 0 {
		return err
	}
	return errors.Join(err, presentTiers(out, o, results, cancelled))
}

func measureTiers(ctx context.Context, d *display, o tierOptions) (results []tierResult, err error) {
	defer d.clear()
	for i, tier := range o.tiers {
		d.prefix = fmt.Sprintf("tier %d (%d of %d): ", tier, i+1, len(o.tiers))
		d.line(fmt.Sprintf("starting a throwaway service, to measure it for about %v", o.duration))
		found, err := measureThrowaway(ctx, tier, o.duration, d.tried)
		if err != nil {
			return results, fmt.Errorf("tier %d was not measured: %w", tier, err)
		}
		results = append(results, tierResult{Tier: tier, Peak: result.Search{Runs: found.Runs}.Peak(), Capacity: found})
	}
	return results, nil
}

// presentTiers prints the results and writes the report. Only a wrong count is a failure: a missed latency limit says more
// about the machine than about a tier.
func presentTiers(out io.Writer, o tierOptions, results []tierResult, cancelled bool) (err error) {
	entries := make([]report.Entry, len(results))
	for i, r := range results {
		target := result.Target{Tier: r.Tier, Embedded: true}
		entries[i] = report.Entry{Name: target.Name(), Search: result.Search{Runs: r.Runs}}
	}
	if o.output == cli.JSON {
		err = json.NewEncoder(out).Encode(struct {
			Interrupted bool         `json:"interrupted,omitempty"`
			Tiers       []tierResult `json:"tiers"`
		}{cancelled, results})
	} else {
		_, err = io.WriteString(out, report.Tiers(entries)+realServerAdvice)
	}
	if o.report != "" {
		err = errors.Join(err, writeReport(o.report, formatOf(o.report), entries))
	}
	if slices.ContainsFunc(entries, report.Entry.Miscounted) {
		wrong := errors.New("a count differed from its likes, which is a bug in likectl; only test data was affected")
		return errors.Join(cli.WithCode(cli.Threshold, wrong), err)
	}
	return err
}
