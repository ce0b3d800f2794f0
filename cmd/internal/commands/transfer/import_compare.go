package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/base/progress"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/jobs/importer"
)

// An application writes each click twice, so one side has it first.
const (
	// commitDelay is how long a click may take from the service's response to the source.
	commitDelay = 2 * time.Second
	// serviceDelay is how long a click may take from the source to the service.
	serviceDelay = 5 * time.Second
)

// sourceDelay is how long a click may take from its timestamp in the service to the source. That timestamp is its arrival,
// so its wait in a burst counts. The command may lack the servers' own settings.
func sourceDelay(cfg config.Config) time.Duration {
	own, usual := cfg.HTTP, config.Default().HTTP
	return max(own.MaxWriteWait, usual.MaxWriteWait) + max(own.RequestTimeout, usual.RequestTimeout) + commitDelay
}

// fewUnlikes is the number of likes that a repair may remove without --max-unlikes.
const fewUnlikes = 100

// compareOptions holds the options of --compare.
type compareOptions struct {
	Compare, Repair bool
	// AsOf is when the source's export began, or zero.
	AsOf time.Time
	// MaxUnlikes limits the likes that a repair removes. Zero selects the default.
	MaxUnlikes int64
	// Differences is the file that gets all differences, or "".
	Differences string
}

// addComparingFlags adds the flags of a comparison, and returns a function that parses them.
func addComparingFlags(cmd *cobra.Command) func(importOptions) (compareOptions, error) {
	var c compareOptions
	var asOf string
	set := cmd.Flags()
	set.BoolVar(&c.Compare, "compare", false, "write nothing, and list the likes that one side lacks or has with another time")
	set.BoolVar(&c.Repair, "repair", false, "compare, and make the service agree with the source")
	set.StringVar(&asOf, "as-of", "", "`TIME` at which the export of a compared file or pipe began, or how long ago, such as 10m")
	set.Int64Var(&c.MaxUnlikes, "max-unlikes", 0, "let --repair remove up to `N` likes; default: 100, and no click that is newer than all rows")
	set.StringVar(&c.Differences, "differences", "", "write all differences that --compare or --repair finds to this CSV `FILE`")

	return func(o importOptions) (_ compareOptions, err error) {
		now := time.Now()
		c.Compare = c.Compare || c.Repair
		if c.AsOf, err = cli.ParseTime("--as-of", asOf, now); err != nil {
			return c, err
		}

		switch {
		case !c.Compare && asOf+c.Differences != "", !c.Repair && set.Changed("max-unlikes"):
			return c, cli.Usagef("--as-of and --differences are for --compare and --repair, and --max-unlikes for --repair")
		case c.Differences == "-", c.Differences != "" && cli.SameFile(c.Differences, o.Path):
			return c, cli.Usagef("--differences needs a file of its own, and not %s", c.Differences)
		case c.Compare && o.Reading.Table != "":
			return c, cli.Usagef("--compare and --repair are for likes, and not for %s", o.Reading.Table)
		case c.Compare && o.Create:
			return c, cli.Usagef("--compare and --repair need an existing store; leave out --create")
		case c.AsOf.After(now):
			return c, cli.Usagef("--as-of %s is in the future", asOf)
		case set.Changed("max-unlikes") && c.MaxUnlikes < 1:
			return c, cli.Usagef("--max-unlikes is %d, want 1 or more", c.MaxUnlikes)
		}
		return c, cli.CheckOutFiles(o.Config.Data, c.Differences)
	}
}

// compare compares the source with the service, repairs the service if the options say so, and prints a report.
func compare(ctx context.Context, s importStreams, o importOptions) (err error) {
	began := time.Now()
	service, err := o.Open(ctx, service.Options{Register: o.Repair && !o.DryRun})
	if err != nil {
		return cli.Unchanged(err)
	}
	defer func() { err = errors.Join(err, service.Close(context.WithoutCancel(ctx))) }()

	if err := o.describe(service.Description); err != nil {
		return err
	}
	c := &comparison{importOptions: o, importStreams: s, service: service, began: began}
	err = c.run(ctx)
	if err != nil && ctx.Err() != nil {
		return cli.WithCode(cli.Interrupted, fmt.Errorf("%s: interrupted; it is safe to run the command again", c.name()))
	}
	return err
}

// comparison is one run of --compare.
type comparison struct {
	importOptions
	importStreams
	service  *service.Service
	began    time.Time
	snapshot importer.Snapshot
	reader   *importer.Reader
	work     *importer.Comparison
}

func (c *comparison) run(ctx context.Context) error {
	in, err := c.open(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = in.close() }() // read-only, so a close error loses nothing

	tuning := importer.DefaultConfig()
	tuning.Batch = c.Batch
	tuning.Skip = c.Skip
	if c.work, err = importer.NewComparison(c.reader, c.service, c.service.IDs.Resolver, c.snapshot, tuning); err != nil {
		return err
	}
	defer c.work.Close()

	read, err := c.read(ctx, in.total)
	if err != nil {
		return err
	}
	_ = in.close() // its transaction would hold back vacuum

	r := c.newReport(read)
	if err := c.findDifferences(ctx, r); err != nil {
		return cli.Unchanged(fmt.Errorf("compare %s: %w", c.name(), err))
	}

	refusal := c.checkRepair(r)
	if c.Repair && !c.DryRun && refusal == nil {
		if err := c.repair(ctx, r); err != nil {
			return err
		}
	}
	r.Seconds = rounded(time.Since(c.began))
	return cmp.Or(r.print(c.out, c.Output), refusal, c.verdict(r))
}

// findDifferences completes the report, and writes the file of --differences.
func (c *comparison) findDifferences(ctx context.Context, r *comparisonReport) error {
	file, err := createDifferences(c.Differences)
	if err != nil {
		return cli.Usagef("--differences: %w", err)
	}

	bar := c.progress("likes compared", r.Lines)
	outcome, err := c.work.Compare(ctx, func(d importer.Difference) error {
		r.addDifference(d)
		return file.add(d)
	})
	bar.Stop()

	r.addOutcome(outcome)
	return file.finish(err)
}

func (c *comparison) progress(unit string, total int64) *progress.Reporter {
	return progress.Start(c.err, unit, func() progress.Sample { return progress.Sample{Done: c.work.Done(), Total: total} })
}

// open opens the source, and finds out when it was read.
func (c *comparison) open(ctx context.Context) (*input, error) {
	now, err := c.service.Now(ctx)
	if err != nil {
		return nil, cli.Unchanged(err)
	}
	start := now.Add(-time.Since(c.began)) // on the service's clock

	// A query waits, so that it has every click before the command's start.
	if c.From != "" {
		if err := retry.Sleep(ctx, sourceDelay(c.Config)-time.Since(c.began)); err != nil {
			return nil, err
		}
	}
	in, err := c.openSource(ctx, c.in)
	if err != nil {
		return nil, err
	}
	if err := c.openReader(ctx, in); err != nil {
		_ = in.close()
		return nil, unread(ctx, c.importOptions, err)
	}

	c.snapshot = snapshotOf(in, start, c.AsOf, sourceDelay(c.Config))
	return in, nil
}

func (c *comparison) openReader(ctx context.Context, in *input) (err error) {
	reading := c.Reading
	reading.Compared = true
	if in.rows == nil { // only a file's dates need a first pass, since nothing is written before the last row
		if reading, err = in.survey(ctx, c.err, reading, c.Skip); err != nil {
			return err
		}
	}
	c.reader, err = in.open(ctx, reading)
	return err
}

// snapshotOf says when an open source was read. Only a query shows that. A file was read some time before it was last
// written, and a pipe may come from a file.
func snapshotOf(in *input, start, asOf time.Time, delay time.Duration) importer.Snapshot {
	s := importer.Snapshot{Complete: start.Add(-delay), Settled: time.Now().Add(serviceDelay)}
	switch {
	case in.rows != nil:
		lag, known := in.rows.Lag()
		s.Complete = start.Add(-lag)
		s.Certain = known
	case in.file != nil && in.modified.Before(start):
		s.Complete = in.modified.Add(-delay)
		s.Settled = in.modified.Add(serviceDelay)
	}

	if !asOf.IsZero() {
		s.Complete = asOf.Add(-delay)
		s.Certain = true
	}
	return s
}

// read reads the whole source, and prints the notices about it.
func (c *comparison) read(ctx context.Context, total int64) (importer.Summary, error) {
	bar := c.progress("lines", total)
	read, err := c.work.Read(ctx)
	bar.Stop()

	var bad *importer.LineError
	switch {
	case errors.As(err, &bad):
		bad.InRow = true
		return read, unread(ctx, c.importOptions, bad)
	case errors.Is(err, importer.ErrRefused):
		return read, unread(ctx, c.importOptions, err)
	case err != nil:
		return read, cli.Unchanged(fmt.Errorf("%s: %w", c.name(), err))
	case read.Lines == 0:
		return read, cli.Usagef("%s has no good rows, so it names no item type and counter to compare; nothing was changed", c.name())
	}
	_, err = io.WriteString(c.err, wrapNotices(notices(c.importOptions, read, c.reader)))
	return read, err
}

// checkRepair refuses a repair from a source that seems incomplete or outdated, since it would undo what the source lacks.
func (c *comparison) checkRepair(r *comparisonReport) error {
	if !c.Repair {
		return nil
	}
	unlikes, late := r.Repair.Unlikes, r.Repair.LateClicks
	needed := max(unlikes, late)

	var doubt string
	switch {
	case r.Skipped > 0 && unlikes > 0:
		return cli.Usagef("%s has %s, whose likes a repair might remove; nothing was changed; correct them, or leave them out with --where",
			c.name(), cli.Count(r.Skipped, "bad line"))
	case needed <= c.MaxUnlikes:
		return nil
	case late > 0:
		doubt = fmt.Sprintf("undo %s newer than every row of %s, which may be outdated, and remove %s in all",
			cli.Count(late, "click"), c.name(), cli.Count(unlikes, "like"))
	case unlikes > cmp.Or(c.MaxUnlikes, fewUnlikes):
		doubt = fmt.Sprintf("remove %s, so %s may be only a part of the table", cli.Count(unlikes, "like"), c.name())
	default:
		return nil
	}
	return cli.Usagef("the repair would %s; nothing was changed; --differences FILE lists all changes; "+
		"if they are right, add --max-unlikes %d, or more if clicks go on", doubt, needed)
}

func (c *comparison) repair(ctx context.Context, r *comparisonReport) error {
	total := r.Repair.Likes + r.Repair.Unlikes + r.Repair.Times
	bar := c.progress("repairs", total)
	sum, err := c.work.Repair(ctx)
	bar.Stop()
	if err != nil {
		return fmt.Errorf("repair: %w; at least %d of %d differences are repaired; run the command again to complete it", err, sum.Applied(), total)
	}
	r.Repair.Done = true
	r.Repair.Superseded = sum.Superseded
	return nil
}

// verdict returns an error if differences remain.
func (c *comparison) verdict(r *comparisonReport) error {
	differences := cli.Count(r.differences(), "like")
	const whenRead = "--as-of TIME, the time at which its export began"
	switch {
	case r.Agree:
		return nil
	case !c.Repair && c.snapshot.Certain:
		return fmt.Errorf("%s and likectl differ in %s; nothing was changed; to make likectl agree, add --repair", c.name(), differences)
	case !c.Repair:
		return fmt.Errorf("%s and likectl differ in %s; nothing was changed; to make likectl agree, add --repair and %s", c.name(), differences, whenRead)
	case r.Repair.Protected > 0:
		return fmt.Errorf("the repair leaves out %s, because a user's own click may be newer than %s; add %s",
			cli.Count(r.Repair.Protected, "difference"), c.name(), whenRead)
	default:
		return nil
	}
}
