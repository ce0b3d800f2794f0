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
	"likectl/pkg/base/progress"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/export"
	"likectl/pkg/likes"
)

// runExport exports the edges and prints their number.
func runExport(ctx context.Context, out, errOut io.Writer, o exportOptions) (err error) {
	s, err := o.Open(ctx, service.Options{Replica: o.Replica})
	if err != nil && ctx.Err() != nil {
		return explainExportError(ctx, o, export.Summary{}, err)
	}
	if err != nil {
		return fmt.Errorf("nothing was exported: %w", err)
	}
	defer func() { err = errors.Join(err, s.Close(context.WithoutCancel(ctx))) }()

	began := time.Now()
	if !o.NoWait && o.Kind == "" { // the catalog does not go through the log
		err := s.Barrier(ctx)
		switch {
		case ctx.Err() != nil:
			return explainExportError(ctx, o, export.Summary{}, ctx.Err())
		case err != nil:
			return fmt.Errorf("nothing was exported: %w; --no-wait exports without them", err)
		}
	}

	sum, err := exportTo(ctx, out, errOut, o, s)
	if errors.Is(err, export.ErrLostIDs) {
		return fmt.Errorf("%w; %s has the rest. A failover has lost those ids, or this region has not copied them yet. "+
			"Their rows are still stored, and are exported again after the next write that names the id", err, o.name())
	}
	if err != nil {
		return explainExportError(ctx, o, sum, err)
	}

	if o.Kind != "" {
		_, err = fmt.Fprintf(errOut, "exported %s of %s to %s from %s in %.3f s\n", cli.Count(sum.Edges, "row"), o.Kind, o.name(), s.Name, time.Since(began).Seconds())
		return err
	}
	others := ""
	if n := sum.Edges - sum.ByCounter[likes.Likes] - sum.ByCounter[likes.Saves]; n > 0 {
		others = " and " + cli.Count(n, "other reaction")
	}
	_, err = fmt.Fprintf(errOut, "exported %s and %s%s to %s from %s in %.3f s\n%s",
		cli.Count(sum.ByCounter[likes.Likes], "like"), cli.Count(sum.ByCounter[likes.Saves], "save"), others, o.name(), s.Name, time.Since(began).Seconds(),
		omitted(ctx, s))
	return err
}

// exportTo writes the export to o.Path, or to out if the path is "-". A file appears only once it is complete.
func exportTo(ctx context.Context, out, errOut io.Writer, o exportOptions, s *service.Service) (export.Summary, error) {
	if o.Path == "-" {
		return writeExport(ctx, out, errOut, o, s)
	}
	file, err := export.Create(o.Path)
	if err != nil {
		return export.Summary{}, err
	}
	sum, err := writeExport(ctx, file, errOut, o, s)
	if err != nil && !errors.Is(err, export.ErrLostIDs) {
		return sum, errors.Join(err, file.Discard())
	}
	return sum, cmp.Or(file.Commit(), err)
}

// writeExport exports the catalog rows or the edges that o selects to out.
func writeExport(ctx context.Context, out, errOut io.Writer, o exportOptions, s *service.Service) (export.Summary, error) {
	if o.Kind != "" {
		n, err := export.Catalog(ctx, s.CatalogPage, o.Kind, out, export.Config{Format: o.Format, Types: s.Types, IDs: s.IDs})
		return export.Summary{Edges: n}, err
	}

	counter, err := s.Types.Counters.ParseSet(o.Counter)
	if err != nil && o.Counter != "" {
		return export.Summary{}, cli.Usagef("--counter: %w", err)
	}
	var user likes.UserID
	if o.User != "" {
		if user, err = service.Key[likes.UserID](ctx, s.IDs, ids.Users, ids.Fresh, o.User); err != nil {
			return export.Summary{}, err
		}
	}

	pseudonyms, err := o.Pseudonymise.open(errOut)
	if err != nil {
		return export.Summary{}, err
	}
	config := export.Config{Counter: counter, User: user, Format: o.Format, Types: s.Types, Pseudonyms: pseudonyms, IDs: s.IDs}
	if o.SkipDeleted {
		config.SkipDeleted = s
	}
	work, err := export.New(s.Walker, out, config)
	if err != nil {
		return export.Summary{}, err
	}

	bar := progress.Start(errOut, "edges", func() progress.Sample {
		done, total := work.Progress()
		return progress.Sample{Done: done, Total: total}
	})
	defer bar.Stop()
	return work.Run(ctx)
}

// explainExportError extends the error of a failed export with what was written and what the user should do next.
func explainExportError(ctx context.Context, o exportOptions, sum export.Summary, err error) error {
	if cli.CodeOf(err) == cli.Usage { // the export never started
		return err
	}
	left := "no file was written"
	if o.Path == "-" {
		left = fmt.Sprintf("standard output got a part, up to %d lines", sum.Edges)
	}
	left += "; the store is as it was, run it again"
	if ctx.Err() != nil {
		return cli.WithCode(cli.Interrupted, fmt.Errorf("interrupted; %s", left))
	}
	return fmt.Errorf("%w; %s", err, left)
}
