package mirror

import (
	"context"
	"errors"
	"sync"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

// againAfter is the pause after a failed read or append.
const againAfter = 200 * time.Millisecond

// ends returns the end offset of each partition.
func ends(ctx context.Context, log store.Log) ([]int64, error) {
	bounds, err := log.Bounds(ctx)
	offsets := make([]int64, len(bounds))
	for p, b := range bounds {
		offsets[p] = b.End
	}
	return offsets, err
}

// tail passes each partition's records to the callback, starting at the given offsets, until the context ends. It
// uses one goroutine per partition, and retries during outages.
func tail(ctx context.Context, log store.Log, from []int64, got func(partition int, rs []store.Record)) {
	var readers sync.WaitGroup
	for p, next := range from {
		readers.Go(func() {
			for {
				err := read(ctx, log, p, &next, got)
				if gone := (*store.OutOfLogError)(nil); errors.As(err, &gone) {
					next = gone.First
				}
				if retry.Sleep(ctx, againAfter) != nil {
					return
				}
			}
		})
	}
	readers.Wait()
}

func read(ctx context.Context, log store.Log, partition int, next *int64, got func(int, []store.Record)) error {
	r, err := log.Read(ctx, partition, *next)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }() // closing a reader loses nothing
	for ctx.Err() == nil {
		rs, _, err := r.Next(ctx)
		if err != nil {
			return err
		}
		if len(rs) > 0 {
			got(partition, rs)
			*next = rs[len(rs)-1].Offset + 1
		}
	}
	return ctx.Err()
}
