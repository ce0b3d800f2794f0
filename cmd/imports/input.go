package imports

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"likectl/cmd/app"
	"likectl/cmd/cli"
	"likectl/pkg/ingest"
	"likectl/pkg/likes"
	"likectl/pkg/progress"
)

// input is a file, a stream or the result of a query.
type input struct {
	io.Reader             // nil for a query
	rows      ingest.Rows // nil unless the input is a query
	file      *os.File    // nil unless the input is a regular file
	size      int64       // size in bytes; 0 if unknown
	total     int64       // number of rows; 0 if unknown
	read      atomic.Int64
	close     func() error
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
	return &input{Reader: f, file: f, size: info.Size(), close: f.Close}, nil
}

// openQuery runs query on the database given with --from. It returns the resulting rows and the name of the
// database.
func openQuery(ctx context.Context, dsn, query string) (*input, string, error) {
	rows, err := app.OpenQuery(ctx, dsn, query)
	switch {
	case errors.Is(err, likes.ErrInvalid):
		return nil, "", cli.Usagef("--from: %w; nothing was imported", err)
	case err != nil:
		return nil, "", fmt.Errorf("--from: %w; nothing was imported", err)
	}
	return &input{rows: rows, close: rows.Close}, rows.String(), nil
}

// open returns a reader for the input. It scans a regular file first, so that an ambiguous file is rejected
// before anything is imported.
func (in *input) open(ctx context.Context, errOut io.Writer, c ingest.ReaderConfig, skip bool) (*ingest.Reader, error) {
	if in.rows != nil {
		return ingest.OpenRows(in.rows, c)
	}
	if in.size == 0 {
		return ingest.OpenReader(in.Reader, c)
	}
	c.Size = in.size
	bar := progress.Start(errOut, "bytes checked", func() progress.Sample { return progress.Sample{Done: in.read.Load(), Total: in.size} })
	c, err := ingest.Survey(in.fromStart(ctx), c, skip)
	bar.Stop()
	if err = errors.Join(err, ctx.Err()); err != nil {
		return nil, err
	}
	in.total = c.Rows
	return ingest.OpenReader(in.fromStart(ctx), c)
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
