package cli

import (
	"context"
	"io"
)

// Interruptible returns a reader that gives up when the context ends. Opening or reading a pipe cannot
// be cancelled, so its goroutine lives until more input comes or the process exits.
func Interruptible(ctx context.Context, open func() (io.ReadCloser, error)) *io.PipeReader {
	out, in := io.Pipe()
	go func() {
		r, err := open()
		if err == nil {
			_, err = io.Copy(in, r)
			_ = r.Close() // read-only, so a close error loses nothing
		}
		_ = in.CloseWithError(err) // nil: io.EOF
	}()
	context.AfterFunc(ctx, func() { _ = in.CloseWithError(ctx.Err()) })
	return out
}
