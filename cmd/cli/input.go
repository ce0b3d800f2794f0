package cli

import (
	"context"
	"io"
)

// Interruptible calls open and returns a reader of its data. The reader fails as soon as ctx ends. Opening or
// reading a pipe cannot be cancelled, so a goroutine remains until more input arrives or the process exits.
func Interruptible(ctx context.Context, open func() (io.ReadCloser, error)) *io.PipeReader {
	out, in := io.Pipe()
	go func() {
		r, err := open()
		if err == nil {
			_, err = io.Copy(in, r)
			_ = r.Close() // read-only, so a close error loses nothing
		}
		_ = in.CloseWithError(err) // if err is nil, the reader gets io.EOF
	}()
	context.AfterFunc(ctx, func() { _ = in.CloseWithError(ctx.Err()) })
	return out
}
