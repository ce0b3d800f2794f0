package scale

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/benchmarks/capacity"
	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/api/metricsclient"
	"likectl/pkg/base/retry"
	"likectl/tiers"
)

func newAdviseCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "advise",
		Short: "Watch a running server, and say whether it needs a setting or another tier",
		Long: `Watch one API instance for --window, and compare its figures with the signs that a
service needs more capacity. If one is reached, print the cure and exit with 3. That is
a setting, more databases, or the commands for a migration. Nothing is changed.

Run it at the peak of your load. During an outage it gives no advice, and exits with 1.`,
		Example: "  likectl tiers advise\n  likectl tiers advise --window 5m --instances 4 --database-cpu 80",
		Args:    cobra.NoArgs,
	}
	set := cmd.Flags()
	var at service.Target
	cli.UseServer(cmd, &at)
	window := set.Duration("window", 10*time.Second, "how long to watch, 100ms to 1h")
	instances := set.Int("instances", 1, "number of API instances that share the load")
	cpu := set.Float64("database-cpu", 0, "the database's usual CPU use in `PERCENT`, from your monitoring")
	cli.AddStoreFlags(cmd)
	var output cli.Output
	cli.OutputFlag(cmd, &output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *window < 100*time.Millisecond || *window > time.Hour || *instances < 1 || !(*cpu >= 0 && *cpu <= 100) {
			return cli.Usagef("want --window from 100ms to 1h, --instances of 1 or more, and --database-cpu from 0 to 100")
		}
		o, err := observeLoad(cmd.Context(), at.Admin, *window)
		if err != nil {
			return err
		}
		o.Instances, o.Hottest = *instances, hottest(cmd.Context(), at)
		if set.Changed("database-cpu") {
			o.DatabaseCPU = cpu
		}
		advice := adviceReport{Advice: capacity.Advise(o), Commands: []string{}}
		if advice.MoveTo > 0 {
			advice.Commands = migrationRecipe(cmd.Context(), at, advice.MoveTo, o.Now.Embedded)
		}
		if err := printAdvice(cmd.OutOrStdout(), output, &advice, &o.Now); err != nil || !advice.Reached {
			return err
		}
		return cli.Reported(cli.WithCode(cli.Threshold, errors.New("a trigger is reached")))
	}
	return cmd
}

func observeLoad(ctx context.Context, admin string, window time.Duration) (*capacity.Observation, error) {
	client := metricsclient.NewClient(admin)
	defer client.Close()
	old, err := client.Read(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w; name the server's admin listener with --admin", err)
	}
	if err := retry.Sleep(ctx, window); err != nil {
		return nil, err
	}
	now, err := client.Read(ctx)
	if err != nil {
		return nil, err
	}
	o := &capacity.Observation{Before: metricsclient.SignalsBetween(old, old), Now: metricsclient.SignalsBetween(old, now)}
	if down := slices.Concat(o.Before.Away, o.Now.Away); len(down) > 0 {
		return nil, fmt.Errorf("no advice: %s is down, so the figures say nothing about capacity; run `likectl ready --admin %s`", down[0], admin)
	}
	if o.Now.Tier < 1 || o.Now.Tier > tiers.Built {
		return nil, errors.New("the server does not report a tier that this likectl knows; use the same version for both")
	}
	return o, nil
}

// hottest returns the write rate of the busiest item. It returns nil if the request fails, for example because
// the server's secret is not available.
func hottest(ctx context.Context, at service.Target) *float64 {
	switch items, err := at.Hot(ctx, 1); {
	case err != nil:
		return nil
	case len(items) == 0:
		return new(0.0)
	default:
		return new(items[0].PerSecond - items[0].Error)
	}
}

// adviceReport is the advice with the shell commands for its migration, if it has one.
type adviceReport struct {
	capacity.Advice
	Commands []string `json:"commands"`
}

func printAdvice(w io.Writer, output cli.Output, a *adviceReport, s *metricsclient.Signals) error {
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(struct {
			*adviceReport
			Observed metricsclient.View `json:"observed"`
		}{a, s.View})
	}
	var b strings.Builder
	fmt.Fprintf(&b, "Tier %d. Over %.1f s this instance took %.0f likes/s and %.0f reads/s.\n\n", a.Tier, s.Seconds, s.Likes+s.Unlikes, s.Reads)
	rows := [][]string{{"TRIGGER", "NOW", "LIMIT", "REACHED"}}
	for _, t := range a.Triggers {
		figure := func(v float64) string {
			return strings.TrimSuffix(strconv.FormatFloat(v, 'f', 1, 64), ".0") + " " + t.Unit
		}
		now, verdict := "-", "not judged: "+t.Hint
		if t.Value != nil {
			now, verdict = figure(*t.Value), map[bool]string{true: "yes", false: "no"}[t.Reached]
		}
		rows = append(rows, []string{t.Name, now, figure(t.Limit), verdict})
	}
	if len(a.Triggers) > 0 {
		_ = cli.PrintTable(&b, append(rows, nil)) // writing to memory cannot fail
	}
	advice := strings.Join(cli.Wrap(a.Advice.Advice, cli.Columns), "\n")
	fmt.Fprintln(&b, strings.Join(append([]string{advice}, a.Commands...), "\n  "))
	_, err := io.WriteString(w, b.String())
	return err
}
