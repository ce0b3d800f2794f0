package users

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/base/progress"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// runPurge erases the listed users and prints a report, even if the erasure fails partway.
func runPurge(ctx context.Context, s purgeStreams, o purgeOptions) (err error) {
	opened, err := o.Describe(ctx)
	if err != nil {
		return cli.Unchanged(err)
	}
	list, err := readUsers(ctx, s.in, o, opened.IDs.Users)
	if err != nil {
		return err
	}

	e, err := o.Open(ctx, service.Options{Erase: true})
	if err != nil {
		return cli.Unchanged(err)
	}
	defer func() { err = errors.Join(err, e.Close(context.WithoutCancel(ctx))) }()

	began := time.Now()
	if err := resolveUsers(ctx, e.IDs, list, o.DryRun); err != nil {
		return cli.Unchanged(err)
	}
	r := newPurgeReport(o, e.Name, list)
	if len(list.IDs) > 0 {
		if o.DryRun {
			r.Sum, err = previewPurge(ctx, s.err, list.IDs, e)
		} else {
			r.Sum, err = purge(ctx, s.err, o, list.IDs, e)
		}
	}
	r.Seconds = math.Round(time.Since(began).Seconds()*1000) / 1000

	err = explainPurgeError(ctx, o, r.Sum, err)
	if printErr := r.print(s.out, o.Output); printErr != nil && err == nil {
		err = printErr
	}
	return err
}

// resolveUsers looks up the stored key of each text id in the list, and puts it in list.IDs.
func resolveUsers(ctx context.Context, codec ids.Codec, list importer.Users, dryRun bool) error {
	mode := ids.Create
	if dryRun {
		mode = ids.Fresh
	}
	keys, err := codec.Parse(ctx, ids.Users, mode, list.Texts...)
	for i, key := range keys {
		list.IDs[i] = likes.UserID(key)
	}
	return err
}

func readUsers(ctx context.Context, stdin io.Reader, o purgeOptions, text bool) (importer.Users, error) {
	list, err := cli.ReadUsers(ctx, stdin, o.Path, o.Layout, text, o.Skip)
	if _, bad := errors.AsType[*importer.LineError](err); bad {
		err = fmt.Errorf("%w; correct the line, or leave out bad rows with --on-error skip", err)
	}
	return list, err
}

func purge(ctx context.Context, errOut io.Writer, o purgeOptions, users []likes.UserID, e *service.Service) (erase.Summary, error) {
	work, err := erase.New(e, erase.Config{Users: users, PerSecond: o.PerSecond}, func(likes.UserID, store.Erasure) error { return nil })
	if err != nil {
		return erase.Summary{}, cli.WithCode(cli.Usage, err)
	}
	bar := progress.Start(errOut, "users", func() progress.Sample {
		_, done := work.Progress()
		return progress.Sample{Done: done, Total: int64(len(users))}
	})
	defer bar.Stop()
	return work.Run(ctx)
}

// previewPurge performs a dry run. It counts the rows that would be erased, and the users who are already erased.
func previewPurge(ctx context.Context, errOut io.Writer, users []likes.UserID, e *service.Service) (erase.Summary, error) {
	var sum erase.Summary
	var done atomic.Int64
	bar := progress.Start(errOut, "users", func() progress.Sample {
		return progress.Sample{Done: done.Load(), Total: int64(len(users))}
	})
	defer bar.Stop()

	for _, u := range users {
		at, begun, err := e.Erasure(ctx, u)
		if err != nil {
			return sum, err
		}
		done.Add(1)
		if begun && !at.Finished.IsZero() {
			sum.Already++
			continue
		}

		left, err := e.Remains(ctx, u)
		if err != nil {
			return sum, err
		}
		sum.Users++
		sum.Removed.Edges += left.Edges
		sum.Removed.Tombstones += left.Tombstones
		sum.Removed.Relations += left.Relations
	}
	return sum, nil
}

// explainPurgeError extends the error of a failed purge with how many users were erased and how to resume.
func explainPurgeError(ctx context.Context, o purgeOptions, sum erase.Summary, err error) error {
	left := "nothing was changed: it was a dry run"
	if !o.DryRun {
		left = fmt.Sprintf("%s erased so far, and others may be partly erased; run the command again to resume",
			cli.Count(sum.Users+sum.Already, "user"))
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return cli.WithCode(cli.Interrupted, fmt.Errorf("%s: interrupted; %s", o.name(), left))
	default:
		return fmt.Errorf("%s: %w; %s", o.name(), err, left)
	}
}

// purgeReport is the command's output.
type purgeReport struct {
	File       string        `json:"file"`
	Target     string        `json:"target"`
	DryRun     bool          `json:"dry_run"`
	Listed     int           `json:"listed"`
	Repeated   int64         `json:"repeated"`
	Skipped    int64         `json:"skipped"`
	Bad        []badLine     `json:"bad_lines"`
	Sum        erase.Summary `json:"-"`
	Erased     int64         `json:"erased"`
	Already    int64         `json:"already_erased"`
	Edges      int64         `json:"edges"`
	Tombstones int64         `json:"tombstones"`
	Relations  int64         `json:"relations"`
	Seconds    float64       `json:"seconds"`
	// Users holds the ids from the input. It is set only in a dry run.
	Users []string `json:"users,omitempty"`
}

type badLine struct {
	Line  int64  `json:"line"`
	Error string `json:"error"`

	place string
}

func newPurgeReport(o purgeOptions, target string, list importer.Users) *purgeReport {
	r := &purgeReport{
		File: o.name(), Target: target, DryRun: o.DryRun, Listed: len(list.IDs), Repeated: list.Repeated, Skipped: list.Skipped, Bad: []badLine{},
	}
	for _, b := range list.Bad {
		r.Bad = append(r.Bad, badLine{b.Line, b.Err.Error(), b.Place()})
	}
	if o.DryRun && list.Texts != nil {
		r.Users = list.Texts
	} else if o.DryRun {
		for _, id := range list.IDs {
			r.Users = append(r.Users, strconv.FormatInt(int64(id), 10))
		}
	}
	return r
}

func (r *purgeReport) print(w io.Writer, output cli.Output) error {
	r.Erased = r.Sum.Users
	r.Already = r.Sum.Already
	r.Edges = r.Sum.Removed.Edges
	r.Tombstones = r.Sum.Removed.Tombstones
	r.Relations = r.Sum.Removed.Relations
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(r)
	}

	erased := "erased"
	if r.DryRun {
		erased = "to erase"
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	err := cli.PrintTable(w, [][]string{
		{"file", r.File},
		{"in", r.Target},
		{"listed", cli.Count(int64(r.Listed), "user")},
		{"repeated", cli.Count(r.Repeated, "line")},
		{"skipped", cli.Count(r.Skipped, "bad line")},
		{erased, cli.Count(r.Erased, "user")},
		{"already", cli.Count(r.Already, "user") + " erased before"},
		{"edges", number(r.Edges)},
		{"tombstones", number(r.Tombstones)},
		{"relations", number(r.Relations)},
		{"seconds", strconv.FormatFloat(r.Seconds, 'f', 3, 64)},
	})

	for _, b := range r.Bad {
		if err == nil {
			_, err = fmt.Fprintf(w, "  %s: %s\n", b.place, b.Error)
		}
	}
	if more := r.Skipped - int64(len(r.Bad)); more > 0 && err == nil {
		_, err = fmt.Fprintf(w, "  and %d more\n", more)
	}
	if len(r.Users) > 0 && err == nil {
		_, err = fmt.Fprintln(w, r.ids())
	}
	if r.DryRun && err == nil {
		_, err = fmt.Fprintln(w, "nothing was changed: this was a dry run. Without --dry-run it is done at once and cannot be undone")
	}
	return err
}

// ids formats the user ids as one line. It truncates a long list.
func (r *purgeReport) ids() string {
	const shown = 200
	text := "user ids:"
	for _, id := range r.Users[:min(len(r.Users), shown)] {
		text += " " + cli.Word(id)
	}
	if more := len(r.Users) - shown; more > 0 {
		text += fmt.Sprintf(" and %d more; --output json lists all", more)
	}
	return text
}
