package cli

import (
	"context"
	"time"
)

// PrintUnlessStalled calls write, and waits for it until a second after ctx has ended. A full pipe therefore cannot keep a signal
// from stopping the process.
func PrintUnlessStalled(ctx context.Context, write func()) {
	written := make(chan struct{})
	go func() {
		defer close(written)
		write()
	}()

	select {
	case <-written:
	case <-ctx.Done():
	}
	select {
	case <-written:
	case <-time.After(time.Second):
	}
}
