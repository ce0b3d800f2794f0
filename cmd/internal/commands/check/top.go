package check

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/api/metricsclient"
	"likectl/pkg/base/progress"
	"likectl/pkg/config"
)

// topOptions are the parsed flags and arguments.
type topOptions struct {
	service.Target
	Interval time.Duration
	// Once makes the command exit after one interval.
	Once   bool
	Output cli.Output
	// Terminal is true if the output is a terminal. The view is then redrawn in place.
	Terminal bool
}

// Limits on --interval. Each scrape costs the server a few milliseconds.
const minInterval, maxInterval = 100 * time.Millisecond, time.Hour

// NewTopCmd returns the command.
func NewTopCmd() *cobra.Command { return newTopCmd(runTop) }

func newTopCmd(run func(context.Context, io.Writer, topOptions) error) *cobra.Command {
	var o topOptions
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Watch a running server: rates, latencies, batches, queue, mode",
		Long: `Show live metrics of a running server. On a terminal the view is redrawn; otherwise one
line is printed per interval.

  LIKES/S     likes, saves and other reactions that were acknowledged;
              UNLIKES/S counts those taken back, and REPLAYS/S imported ones
  WRITES/S    write requests, with their P50 and P99 latency
  READS/S     read requests, with their P50 and P99 latency
  ERR/S       5xx responses; REFUSED/S counts 4xx responses
  COMMITS/S   transactions; BATCH is operations per transaction, QUEUED those waiting
  SPOOLED     operations acknowledged with 202 that wait on this server's disk;
              see likectl spool status
  LAG         from tier 3 on, the age in seconds of the oldest log record that this server
              has yet to apply
  MODE        1 is normal; 2 to 5 are degraded, see likectl ready.
              AWAY lists the backends that are down

On a terminal, with --once and in JSON, the ten most written items of the last minute
are shown too. That needs an admin token, which is signed with the secret in --data.

Latencies are interpolated from histogram buckets, up to a maximum of 5 s.`,
		Example: `  likectl top
  likectl top --admin http://127.0.0.1:9090 --interval 5s
  likectl top --once --output json --data likectl-data`,
		Args: cobra.NoArgs,
	}
	set := cmd.Flags()
	cli.UseServer(cmd, &o.Target)
	set.DurationVar(&o.Interval, "interval", time.Second, "refresh interval, 100ms to 1h")
	set.BoolVar(&o.Once, "once", false, "print one view after one interval, then exit")
	set.StringP("config", "c", "", "configuration file that names the admin listener and the data folder")
	set.String("data", config.Default().Data, "the server's data folder, with its secret")
	cli.OutputFlag(cmd, &o.Output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if o.Interval < minInterval || o.Interval > maxInterval {
			return cli.Usagef("--interval is %v, want %v to %v", o.Interval, minInterval, maxInterval)
		}
		o.Terminal = progress.IsTerminal(cmd.OutOrStdout())
		return run(cmd.Context(), cmd.OutOrStdout(), o)
	}
	return cmd
}

// runTop prints the server's metrics once per interval until ctx ends. It returns an error if the first request for the
// metrics fails. If a later request fails, runTop prints the error and continues, unless o.Once is set.
func runTop(ctx context.Context, w io.Writer, o topOptions) error {
	client := metricsclient.NewClient(o.Admin)
	defer client.Close()
	previous, err := client.Read(ctx)
	if err != nil {
		return fmt.Errorf("nothing to show: %w; name the server's admin listener with --admin", err)
	}

	p := topPrinter{w: w, o: o}
	tick := time.NewTicker(o.Interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			if o.Once {
				return cli.WithCode(cli.Interrupted, errors.New("interrupted"))
			}
			return nil
		case <-tick.C:
		}

		current, err := client.Read(ctx)
		switch {
		case ctx.Err() != nil:
			continue
		case err != nil && o.Once:
			return err
		case err != nil:
			err = p.printError(err)
		default:
			v := topView{View: metricsclient.Between(previous, current)}
			if p.hot() {
				v.addHot(ctx, o.Target)
			}
			err = p.view(v)
			previous = current
		}
		if err != nil || o.Once {
			return err
		}
	}
}

// topPrinter writes the metrics of each interval as JSON, as a full screen, or as one line of a table.
type topPrinter struct {
	w io.Writer
	o topOptions
	n int // number of lines printed, used to repeat the header
}

const (
	// headerEvery is the number of lines after which the header is repeated, about one screen.
	headerEvery = 20
	// redraw is the escape sequence that moves the cursor to the upper left corner and clears the screen (CUP and ED
	// in ECMA-48).
	redraw = "\x1b[H\x1b[J"
	topRow = "%-8s %9s %9s %9s %9s %8s %8s %9s %8s %8s %7s %9s %9s %7s %8s %8s %6s %4s  %s\n"
)

// hot reports whether the output includes hot items. They are omitted from the table that has one line per interval.
func (p *topPrinter) hot() bool { return p.o.Output == cli.JSON || p.o.Terminal || p.o.Once }

func (p *topPrinter) view(v topView) error {
	switch {
	case p.o.Output == cli.JSON:
		return json.NewEncoder(p.w).Encode(v)
	case p.o.Terminal:
		_, err := io.WriteString(p.w, redraw+topScreen(p.o.Admin, v.View)+hotText(v))
		return err
	}
	if err := p.line(v.View); err != nil || !p.hot() {
		return err
	}
	_, err := io.WriteString(p.w, hotText(v))
	return err
}

func (p *topPrinter) line(v metricsclient.View) error {
	if p.n%headerEvery == 0 {
		_, err := fmt.Fprintf(p.w, topRow, "TIME", "LIKES/S", "UNLIKES/S", "REPLAYS/S", "WRITES/S", "P50 ms", "P99 ms", "READS/S", "P50 ms", "P99 ms",
			"ERR/S", "REFUSED/S", "COMMITS/S", "BATCH", "QUEUED", "SPOOLED", "LAG", "MODE", "AWAY")
		if err != nil {
			return err
		}
	}
	p.n++
	_, err := fmt.Fprintf(p.w, topRow, v.At.Format(time.TimeOnly), rate(v.Likes), rate(v.Unlikes), rate(v.Replays),
		rate(v.Writes), optional(v.WriteLatency.P50), optional(v.WriteLatency.P99),
		rate(v.Reads), optional(v.ReadLatency.P50), optional(v.ReadLatency.P99),
		rate(v.Errors), rate(v.Refused), rate(v.Commits), optional(v.Batch),
		whole(v.Queued), whole(v.Spooled), rate(v.LagSeconds), strconv.Itoa(v.Mode), downBackends(v))
	return err
}

// printError reports that the server is not responding.
func (p *topPrinter) printError(err error) error {
	if p.o.Output == cli.JSON {
		return json.NewEncoder(p.w).Encode(map[string]any{"at": time.Now().UTC(), "error": err.Error()})
	}
	before := ""
	if p.o.Terminal {
		before = redraw
	}
	p.n = 0
	_, werr := fmt.Fprintf(p.w, "%s%s %v\n", before, time.Now().UTC().Format(time.TimeOnly), err)
	return werr
}

// topScreen formats the full-screen view for a terminal.
func topScreen(admin string, v metricsclient.View) string {
	line := func(name, perSecond string, l metricsclient.Latency) string {
		return fmt.Sprintf("  %-8s %10s/s   p50 %8s ms   p99 %8s ms\n", name, perSecond, optional(l.P50), optional(l.P99))
	}
	return fmt.Sprintf("likectl %s  %s UTC, over %.1f s; Ctrl-C to quit\n\n", admin, v.At.Format(time.TimeOnly), v.Seconds) +
		fmt.Sprintf("  %-8s %10s/s   unlikes %s/s, replays %s/s\n", "likes", rate(v.Likes), rate(v.Unlikes), rate(v.Replays)) +
		line("writes", rate(v.Writes), v.WriteLatency) +
		line("reads", rate(v.Reads), v.ReadLatency) +
		line("commits", rate(v.Commits), v.CommitLatency) +
		fmt.Sprintf("  %-8s %10s     operations per commit\n", "batch", optional(v.Batch)) +
		fmt.Sprintf("  %-8s %10s     operations waiting\n", "queued", whole(v.Queued)) +
		fmt.Sprintf("  %-8s %10s     operations accepted for later, on this server's disk\n", "spooled", whole(v.Spooled)) +
		fmt.Sprintf("  %-8s %10s     unapplied log records, the oldest %s s old; last heartbeat %s s ago\n", "lag",
			whole(v.Lag), rate(v.LagSeconds), rate(v.Told)) +
		fmt.Sprintf("  %-8s %10d     away: %s\n", "mode", v.Mode, downBackends(v)) +
		fmt.Sprintf("  %-8s %10s/s   refused %s/s, failed commits %s/s\n", "errors", rate(v.Errors), rate(v.Refused), rate(v.FailedCommits))
}

// downBackends lists the backends that are down, or returns "-".
func downBackends(v metricsclient.View) string {
	if len(v.Away) == 0 {
		return "-"
	}
	return strings.Join(v.Away, ",")
}

func rate(f float64) string {
	if f > 0 && f < 10 {
		return strconv.FormatFloat(f, 'f', 1, 64)
	}
	return whole(f)
}

func whole(f float64) string { return strconv.FormatFloat(f, 'f', 0, 64) }

// optional formats a number with one decimal, or "-" for nil.
func optional(f *float64) string {
	if f == nil {
		return "-"
	}
	return strconv.FormatFloat(*f, 'f', 1, 64)
}
