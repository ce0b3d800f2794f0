package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"likectl/cmd/app"
	"likectl/cmd/cli"
	"likectl/pkg/export"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/progress"
	"likectl/pkg/store"
)

// source is whose edges are exported.
type source struct {
	types  likes.ItemTypes
	walker store.Walker
	rest   store.Transfer
	ids    func(context.Context) (ids.Codec, error)
	close  func(context.Context) error
}

func open(ctx context.Context, o Options) (*source, error) {
	if o.Admin != "" {
		client, types, err := app.AskServer(ctx, o.Config, o.Admin)
		if err != nil {
			return nil, err
		}
		return &source{types, client, client, client.IDs, func(context.Context) error { client.Close(); return nil }}, nil
	}
	types, err := o.Config.ItemTypes()
	if err != nil {
		return nil, err
	}
	tier, err := app.OpenExisting(ctx, o.Config)
	if err != nil {
		return nil, err
	}
	return &source{types, tier.Walker, tier.Transfer(), tier.IDs, tier.Close}, nil
}

// run exports and says how much.
func run(ctx context.Context, out, errOut io.Writer, o Options) (err error) {
	s, err := open(ctx, o)
	if err != nil {
		return fmt.Errorf("nothing was exported: %w", err)
	}
	defer func() { err = errors.Join(err, s.close(context.WithoutCancel(ctx))) }()
	began := time.Now()
	sum, err := exportTo(ctx, out, errOut, o, s)
	if err != nil {
		return explain(ctx, o, sum, err)
	}
	more := ""
	if n := sum.Edges - sum.ByCounter[likes.Likes] - sum.ByCounter[likes.Saves]; n > 0 {
		more = " and " + cli.Count(n, "other reaction")
	}
	_, err = fmt.Fprintf(errOut, "exported %s and %s%s to %s in %.3f s\n%s",
		cli.Count(sum.ByCounter[likes.Likes], "like"), cli.Count(sum.ByCounter[likes.Saves], "save"), more, o.name(), time.Since(began).Seconds(),
		omitted(ctx, s.rest))
	return err
}

// exportTo writes to a file that appears when it is complete, or to out.
func exportTo(ctx context.Context, out, errOut io.Writer, o Options, s *source) (export.Summary, error) {
	if o.Path == "-" {
		return write(ctx, out, errOut, o, s)
	}
	file, err := export.Create(o.Path)
	if err != nil {
		return export.Summary{}, err
	}
	sum, err := write(ctx, file, errOut, o, s)
	if err != nil {
		return sum, errors.Join(err, file.Discard())
	}
	return sum, file.Commit()
}

func write(ctx context.Context, out, errOut io.Writer, o Options, s *source) (export.Summary, error) {
	codec, err := s.ids(ctx)
	if err == nil && (o.User != 0 || o.UserName != "") {
		o.User, err = app.Key(ctx, codec, ids.Users, ids.Fresh, o.User, o.UserName)
	}
	if err != nil {
		return export.Summary{}, err
	}
	pseudonyms, err := o.Pseudonymise.open(errOut)
	if err != nil {
		return export.Summary{}, err
	}
	work, err := export.New(s.walker, out, export.Config{
		Counter: o.Counter, User: o.User, Format: o.Format, Types: s.types, Pseudonyms: pseudonyms, IDs: codec,
	})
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

// explain says what is left of an export that failed, and what to do.
func explain(ctx context.Context, o Options, sum export.Summary, err error) error {
	if cli.CodeOf(err) == cli.Usage { // it was refused before it began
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
