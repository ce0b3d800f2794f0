package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/pkg/base/progress"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/likes"
	"likectl/pkg/store/postgres/source"
)

// input is a file, a stream or the result of a query.
type input struct {
	io.Reader              // nil for a query
	rows      *source.Rows // nil unless the input is a query
	// runQuery starts the query, for each pass over it.
	runQuery func() (*source.Rows, error)
	file     *os.File  // nil unless the input is a regular file
	modified time.Time // when the file was last written
	size     int64     // size in bytes; 0 if unknown
	total    int64     // number of rows; 0 if unknown
	read     atomic.Int64
	close    func() error
}

// openSource opens the file or the query that the options name.
func (o *importOptions) openSource(ctx context.Context, stdin io.Reader) (*input, error) {
	if o.From == "" {
		return openInput(ctx, stdin, o.Path)
	}
	in, err := openQuery(ctx, o.From, o.Query)
	if err == nil {
		o.database = in.rows.String()
	}
	return in, err
}

// openInput opens the file at path, or stdin if path is "-".
func openInput(ctx context.Context, stdin io.Reader, path string) (*input, error) {
	if path == "-" {
		r := cli.Interruptible(ctx, func() (io.ReadCloser, error) { return io.NopCloser(stdin), nil })
		return &input{Reader: r, close: r.Close}, nil
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		r := cli.Interruptible(ctx, func() (io.ReadCloser, error) { return os.Open(path) })
		return &input{Reader: r, close: r.Close}, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, cli.Usagef("nothing was imported: %w", err)
	}
	info, err := f.Stat()
	if err == nil && info.IsDir() {
		err = fmt.Errorf("%s is a folder", path)
	}
	if err != nil {
		_ = f.Close()
		return nil, cli.Usagef("nothing was imported: %w", err)
	}
	return &input{Reader: f, file: f, modified: info.ModTime(), size: info.Size(), close: f.Close}, nil
}

// openQuery runs query on the database given with --from.
func openQuery(ctx context.Context, dsn, query string) (*input, error) {
	in := &input{runQuery: func() (*source.Rows, error) { return source.Open(ctx, dsn, query) }}
	in.close = func() error { return in.rows.Close() } //nolint:contextcheck // the query has kept its context

	var err error
	in.rows, err = in.runQuery()
	switch {
	case errors.Is(err, likes.ErrInvalid):
		return nil, cli.Usagef("--from: %w; nothing was imported", err)
	case err != nil:
		return nil, fmt.Errorf("--from: %w; nothing was imported", err)
	}
	return in, nil
}

// survey reads a file or a query once, so that a bad or ambiguous one is refused before anything is imported. It returns c
// with what it has found out. A pipe can only be read once, and is left alone.
func (in *input) survey(ctx context.Context, errOut io.Writer, c importer.ReaderConfig, skip bool) (_ importer.ReaderConfig, err error) {
	switch {
	case in.rows != nil:
		c, err = in.surveyQuery(errOut, c, skip) //nolint:contextcheck // the query has kept its context
	case in.size > 0:
		bar := progress.Start(errOut, "bytes checked", func() progress.Sample { return progress.Sample{Done: in.read.Load(), Total: in.size} })
		c, err = importer.Survey(in.fromStart(ctx), c, skip)
		bar.Stop()
	}
	in.total = c.Rows
	return c, errors.Join(err, ctx.Err())
}

// surveyQuery leaves the query started again.
func (in *input) surveyQuery(errOut io.Writer, c importer.ReaderConfig, skip bool) (importer.ReaderConfig, error) {
	bar := progress.Start(errOut, "rows checked", func() progress.Sample { return progress.Sample{Done: in.read.Load()} })
	c, err := importer.SurveyRows(countedRows{in.rows, &in.read}, c, skip)
	bar.Stop()
	if err != nil {
		return c, err
	}

	_ = in.rows.Close() // read-only, so an error loses nothing
	again, err := in.runQuery()
	if err != nil {
		return c, &importer.ReadError{After: "the check", Err: err}
	}
	in.rows = again
	return c, nil
}

// countedRows counts the rows that are read, for the progress display.
type countedRows struct {
	importer.Rows
	n *atomic.Int64
}

func (r countedRows) Next() ([][]byte, error) {
	r.n.Add(1)
	return r.Rows.Next()
}

// open returns a reader for the input.
func (in *input) open(ctx context.Context, c importer.ReaderConfig) (*importer.Reader, error) {
	switch {
	case in.rows != nil:
		return importer.OpenRows(in.rows, c)
	case in.size > 0:
		c.Size = in.size
		return importer.OpenReader(in.fromStart(ctx), c)
	default:
		return importer.OpenReader(in.Reader, c)
	}
}

// fromStart returns a reader for the whole file. The reader counts the bytes that it reads, for the progress
// display.
func (in *input) fromStart(ctx context.Context) *io.SectionReader {
	in.read.Store(0)
	return io.NewSectionReader(readAtFunc(func(p []byte, offset int64) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		n, err := in.file.ReadAt(p, offset)
		in.read.Add(int64(n))
		return n, err
	}), 0, in.size)
}

type readAtFunc func([]byte, int64) (int, error)

func (f readAtFunc) ReadAt(p []byte, offset int64) (int, error) { return f(p, offset) }

// sample returns the progress of the import.
func (in *input) sample(done int64) progress.Sample {
	return progress.Sample{Done: done, Total: in.total}
}
