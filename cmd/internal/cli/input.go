package cli

import (
	"context"
	"io"
)

// Interruptible returns a reader for the input that the open function provides. The reader fails as soon as ctx
// ends. Opening or reading a pipe cannot be cancelled, so Interruptible does both in a goroutine. After ctx ends,
// that goroutine may stay blocked until more input arrives or the process exits.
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
