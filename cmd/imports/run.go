package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"likectl/cmd/app"
	"likectl/cmd/cli"
	"likectl/migrate/installation"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/ingest"
	"likectl/pkg/likes"
	"likectl/pkg/progress"
)

// target describes the store that receives the imported rows.
type target struct {
	types likes.ItemTypes
	text  ids.Text
	// open opens the store. It is called only after the input has proved readable, so that a rejected file does
	// not leave a new store behind.
	open func() (*app.Service, error)
	// lanes is the number of batches that are applied concurrently. Zero selects the default.
	lanes int
}

// tuneForImport raises the batch size or the number of lanes in c.Replay, because the defaults are meant for a server and
// this process only imports. It does so only at tier 1, and only if c.Replay has its default values. It returns the
// number of batches to apply concurrently, or 0 for the default.
func tuneForImport(c *config.Config) (lanes int) {
	switch {
	case c.Tier != 1 || c.Replay != config.Default().Replay:
		return 0
	case c.Postgres.DSN == "": // no other process can use the embedded store, so long transactions delay nobody
		c.Replay.MaxBatch *= 8
	case c.Postgres.MaxConns > c.Write.Lanes+c.Tally.Lanes+2*c.Replay.Lanes:
		c.Replay.Lanes *= 2 // do not enlarge the batches: a server's writes may be waiting for the same counters
	}
	return max(8, 2*c.Replay.MaxBatch/likes.MaxApply)
}

// run performs the import and prints a report, even if the import fails partway.
func run(ctx context.Context, s streams, o Options) (err error) {
	var in *input
	if o.From != "" {
		in, o.database, err = openQuery(ctx, o.From, o.Query)
	} else {
		in, err = openInput(ctx, s.in, o.Path)
	}
	if err != nil {
		return err
	}
	defer func() { _ = in.close() }() // read-only, so a close error loses nothing
	t := &target{open: func() (*app.Service, error) {
		return o.Open(ctx, installation.Options{Create: o.Create, Register: true})
	}}
	if t.types, t.text, err = o.Describe(ctx); err != nil {
		return fmt.Errorf("nothing was imported: %w", err)
	}
	if o.Counter != "" {
		if o.Reading.Counter, err = t.types.Counters.Parse(o.Counter); err != nil {
			return cli.Usagef("--counter: %w", err)
		}
	}
	if o.Admin == "" { // with --admin, the server's settings apply
		t.lanes = tuneForImport(&o.Config)
	}
	return importInto(ctx, s, o, in, t)
}

// importInto imports the input into t, and prints the report. A dry run only reads the input.
func importInto(ctx context.Context, s streams, o Options, in *input, t *target) (err error) {
	var apply ingest.ApplyFunc // nil in a dry run
	to := new(app.Service)
	reading := o.Reading
	reading.Format = o.Format
	reading.Types = t.types
	reading.Totals = true
	reading.Text = t.text
	reader, err := in.open(ctx, s.err, reading, o.Skip)
	switch {
	case err != nil && ctx.Err() != nil:
		return cli.WithCode(cli.Interrupted, fmt.Errorf("%s: interrupted; nothing was imported", o.name()))
	case err != nil:
		return cli.Usagef("%s: %w; nothing was imported", o.name(), err)
	case !o.DryRun:
		if to, err = t.open(); err != nil {
			return fmt.Errorf("nothing was imported: %w", err)
		}
		defer func() { err = errors.Join(err, to.Close(context.WithoutCancel(ctx))) }()
		apply = to.Apply
	}

	c := ingest.DefaultConfig()
	c.Batch = o.Batch
	c.Skip = o.Skip
	c.Lanes = cmp.Or(t.lanes, c.Lanes)
	c.ConcurrentItems = true
	isPipe := in.file == nil && in.rows == nil // if it paused, rows would wait in the sort buffer
	// A run stores its text ids before its rows. Postgres is faster if it gets both at once.
	gainsBySorting := !t.text.Any() || to.OnSQLite
	if gainsBySorting && !isPipe {
		c.Run = ingest.MaxRun
	}

	work, err := ingest.NewImport(reader, apply, c)
	if err != nil {
		return err
	}
	if !o.DryRun {
		work.SetTotalsWith(to.SetStartingTotals)
		work.SetCatalogWith(to)
		work.SetKeysWith(to.IDs.Resolver)
	}

	began := time.Now()
	bar := progress.Start(s.err, "lines", func() progress.Sample {
		sample := in.sample(work.Done())
		sample.Stalled = work.Stalled()
		return sample
	})
	sum, err := work.Run(ctx)
	bar.Stop()

	// Skip the text report if the import failed before it processed any row.
	if err == nil || o.Output == cli.JSON || o.DryRun || sum.Applied()+sum.Skipped > 0 {
		found := reader.Findings()
		_, noticesErr := io.WriteString(s.err, wrapNotices(notices(o, sum, reader)))
		r := newReport(o, to.Name, sum, found, time.Since(began))
		r.UndatedSuperseded = work.UndatedSuperseded()
		err = cmp.Or(err, r.print(s.out, o.Output), noticesErr)
	}
	return explain(o, sum, reader.Place(sum.Through), err)
}

// explain returns the command's error, or nil if the import succeeded. The message says how much was imported and
// what the user should do next.
func explain(o Options, sum ingest.Summary, through string, err error) error {
	var bad *ingest.LineError
	switch {
	case err == nil && sum.Lines == 0 && sum.Skipped > 0:
		return cli.Usagef("%s: every row is bad, so nothing was imported; %w", o.name(), sum.Bad[0])
	case err == nil:
		return nil
	case errors.Is(err, ingest.ErrRefused):
		return cli.Usagef("%s: %w; %s", o.name(), err, applied(o, sum, through))
	case errors.As(err, &bad):
		return cli.Usagef("%s: %w; %s", o.name(), err, afterBadLine(o, sum))
	case errors.Is(err, likes.ErrInvalid) && o.Reading.Table != "": // for example, items sent to a region other than home
		return cli.Usagef("%s: %w", o.name(), err)
	case errors.Is(err, context.Canceled):
		return cli.WithCode(cli.Interrupted, fmt.Errorf("%s: interrupted; %s", o.name(), applied(o, sum, through)))
	default:
		return fmt.Errorf("%s: %w; %s", o.name(), err, applied(o, sum, through))
	}
}

func afterBadLine(o Options, sum ingest.Summary) string {
	fix := "correct the line, or leave out such lines with --on-error skip"
	if risk := leftOut[o.Reading.Table]; risk != "" {
		fix += " (" + risk + ")"
	}
	if o.DryRun {
		return fmt.Sprintf("%s before it can be imported; %s", cli.Count(sum.Lines, "row"), fix)
	}
	if sum.Applied() == 0 {
		return "nothing was imported; " + fix
	}
	return fmt.Sprintf("%s before it had been imported, nothing from it on; %s, and run the import again: "+
		"that is safe, what has been imported does not change", cli.Count(sum.Applied(), "row"), fix)
}

func applied(o Options, sum ingest.Summary, through string) string {
	if o.DryRun {
		return fmt.Sprintf("it was read up to %s and nothing was applied", through)
	}
	if sum.Applied() == 0 && !sum.Uncertain {
		return "nothing was imported; run the import again"
	}
	done := fmt.Sprintf("everything up to %s has been imported", through)
	if sum.Applied() < sum.Lines { // rows are applied out of order, so the line alone would understate the progress
		done = fmt.Sprintf("at least %d of the %s read have been imported, not in the input's order", sum.Applied(), cli.Count(sum.Lines, "row"))
		if sum.Through > 1 {
			done += ", including everything up to " + through
		}
	}
	return done + "; run the import again to complete it: that is safe, what has been imported does not change"
}
