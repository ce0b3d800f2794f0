package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/base/progress"
	"likectl/pkg/config"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// importTarget describes the store that receives the imported rows.
type importTarget struct {
	// open opens the store. It is called only after the input has proved readable, so that a rejected file does
	// not leave a new store behind.
	open func() (*service.Service, error)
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
	case c.Postgres.MaxConns > c.Writers()+c.Replay.Lanes:
		c.Replay.Lanes *= 2 // do not enlarge the batches: a server's writes may be waiting for the same counters
	}
	return max(8, 2*c.Replay.MaxBatch/likes.MaxApply)
}

// runImport performs the import and prints a report, even if the import fails partway.
func runImport(ctx context.Context, s importStreams, o importOptions) (err error) {
	if o.Compare {
		return compare(ctx, s, o)
	}
	in, err := o.openSource(ctx, s.in)
	if err != nil {
		return err
	}
	defer func() { _ = in.close() }() // read-only, so a close error loses nothing

	t := &importTarget{open: func() (*service.Service, error) {
		return o.Open(ctx, service.Options{Create: o.Create, Register: true})
	}}
	description, err := o.Describe(ctx)
	if err != nil {
		return fmt.Errorf("nothing was imported: %w", err)
	}
	if err := o.describe(description); err != nil {
		return err
	}
	if o.Admin == "" { // with --admin, the server's settings apply
		t.lanes = tuneForImport(&o.Config)
	}
	return importInto(ctx, s, o, in, t)
}

// describe completes o.Reading with the service's item types, counters and kinds of ids.
func (o *importOptions) describe(service adminapi.Description) (err error) {
	o.Reading.Types = service.Types
	o.Reading.Text = service.IDs.Text
	o.Reading.Groups = service.Groups
	o.Reading.Format = o.Format
	o.Reading.Totals = true

	if o.Counter != "" {
		if o.Reading.Counter, err = service.Types.Counters.Parse(o.Counter); err != nil {
			return cli.Usagef("--counter: %w", err)
		}
	}
	return nil
}

// unread returns the command's error if the input has failed before the first write.
func unread(ctx context.Context, o importOptions, err error) error {
	var bad *importer.LineError
	switch {
	case ctx.Err() != nil:
		return cli.WithCode(cli.Interrupted, fmt.Errorf("%s: interrupted; nothing was imported", o.name()))
	case errors.As(err, new(*importer.ReadError)):
		return fmt.Errorf("%s: %w; nothing was imported", o.name(), err)
	case errors.As(err, &bad) && bad.InRow:
		return cli.Usagef("%s: %w; %s", o.name(), err, afterBadLine(o, importer.Summary{}))
	default:
		return cli.Usagef("%s: %w; nothing was imported", o.name(), err)
	}
}

// importInto imports the input into t, and prints the report. A dry run only reads the input.
func importInto(ctx context.Context, s importStreams, o importOptions, in *input, t *importTarget) (err error) {
	reading, err := in.survey(ctx, s.err, o.Reading, o.Skip)
	if err != nil {
		return unread(ctx, o, err)
	}
	reader, err := in.open(ctx, reading)
	if err != nil {
		return unread(ctx, o, err)
	}

	var apply importer.ApplyFunc // nil in a dry run
	to := new(service.Service)
	if !o.DryRun {
		if to, err = t.open(); err != nil {
			return fmt.Errorf("nothing was imported: %w", err)
		}
		defer func() { err = errors.Join(err, to.Close(context.WithoutCancel(ctx))) }()
		apply = to.Apply
		if o.Widen, err = mayWiden(ctx, o, to); err != nil {
			return fmt.Errorf("nothing was imported: %w", err)
		}
	}

	c := importer.DefaultConfig()
	c.Batch = o.Batch
	c.Skip = o.Skip
	c.Widen = o.Widen
	c.Lanes = cmp.Or(t.lanes, c.Lanes)
	c.ConcurrentItems = true
	isPipe := in.file == nil && in.rows == nil // if it paused, rows would wait in the sort buffer
	// A run stores its text ids before its rows. Postgres is faster if it gets both at once.
	gainsBySorting := !reading.Text.Any() || to.OnSQLite()
	if gainsBySorting && !isPipe {
		c.Run = importer.MaxRun
	}

	work, err := importer.NewImport(reader, apply, c)
	if err != nil {
		return err
	}
	if !o.DryRun {
		work.SetTotalsWith(to.SetStartingTotals)
		work.SetCatalogWith(to)
		work.SetKeysWith(to.IDs.Resolver)
		work.SetInspectorWith(to)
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
		r := newImportReport(o, to.Name, sum, found, time.Since(began))
		r.UndatedSuperseded = work.UndatedSuperseded()
		if err == nil {
			r.Contested, err = work.Contested(ctx)
		}
		_, noticesErr := io.WriteString(s.err, wrapNotices(notices(o, sum, reader)+contestedNotice(r.Contested)))
		err = cmp.Or(err, r.print(s.out, o.Output), noticesErr)
	}
	return explainImportError(o, sum, reader.Place(sum.Through), err)
}

// mayWiden reports whether the rows may lift restrictions. The first blocks or follows of a store may, because they cannot
// undo any.
func mayWiden(ctx context.Context, o importOptions, to store.Transfer) (bool, error) {
	if o.Widen || !o.isOfPairs() {
		return o.Widen, nil
	}
	has, err := to.Contents(ctx)
	if o.Reading.Table == store.BlocksTable {
		return !has.Blocks, err
	}
	return !has.Follows && !has.HadFollows, err
}

// explainImportError returns the command's error, or nil if the import succeeded. The message says how much was imported and
// what the user should do next.
func explainImportError(o importOptions, sum importer.Summary, through string, err error) error {
	var bad *importer.LineError
	switch {
	case err == nil && sum.Lines == 0 && sum.Skipped > 0:
		return cli.Usagef("%s: every row is bad, so nothing was imported; %w", o.name(), sum.Bad[0])
	case err == nil:
		return nil
	case errors.Is(err, importer.ErrRefused):
		return cli.Usagef("%s: %w; %s", o.name(), err, afterRefusal(o, sum))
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

func afterRefusal(o importOptions, sum importer.Summary) string {
	if sum.Applied() == 0 {
		return "nothing was imported"
	}
	mend := "import the whole input again"
	if o.Reading.Table == "" {
		mend = "give the whole input to `likectl import --repair`"
	}
	return fmt.Sprintf("%s had been imported before this showed, and may be wrong; settle it, and %s", cli.Count(sum.Applied(), "row"), mend)
}

func afterBadLine(o importOptions, sum importer.Summary) string {
	fix := "correct the line, or leave out such lines with --on-error skip"
	if risk := leftOut[o.Reading.Table]; risk != "" {
		fix += " (" + risk + ")"
	}
	if o.DryRun && sum.Lines > 0 {
		return fmt.Sprintf("%s before it can be imported; %s", cli.Count(sum.Lines, "row"), fix)
	}
	if sum.Applied() == 0 {
		return "nothing was imported; " + fix
	}
	return fmt.Sprintf("%s before it had been imported, nothing from it on; %s, and run the import again: "+
		"that is safe, what has been imported does not change", cli.Count(sum.Applied(), "row"), fix)
}

func applied(o importOptions, sum importer.Summary, through string) string {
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
	again := "run the import again"
	if o.Widen && o.isOfPairs() {
		again += " with --widen"
	}
	return done + "; " + again + " to complete it: that is safe, what has been imported does not change"
}
