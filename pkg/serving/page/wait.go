package page

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
)

// A read is retried while a write named in its version tokens is not visible yet. The pause between retries doubles
// from firstPause to MaxPause. It starts short, since most writes become visible within a few milliseconds. A wait of
// 200 ms makes 11 retries.
const (
	firstPause = time.Millisecond
	MaxPause   = 32 * time.Millisecond
)

// Retry pauses and calls read, until it reports that it is done, the time is up, or the context ends.
func Retry(ctx context.Context, atMost time.Duration, read func() (done bool)) {
	until := time.Now().Add(atMost)
	pause := retry.Pause{Base: firstPause, Max: MaxPause}
	for time.Now().Before(until) {
		if err := retry.Sleep(ctx, min(pause.Next(), time.Until(until))); err != nil {
			return
		}
		if done := read(); done {
			return
		}
	}
}

// readSeen calls read, which orders its results like a [likes.PageReader]. If the request has version tokens, it reads
// the items that fail with ErrNotYet again.
func readSeen[T any](ctx context.Context, r *Request, items []likes.Item, out []T, read func([]likes.Item, []T), errOf func(*T) error) {
	read(items, out)
	if len(r.Seen) == 0 {
		return
	}
	late := notYet(len(items), out, errOf)
	if len(late) == 0 {
		return
	}
	counters := len(out) / len(items)
	Retry(ctx, r.Wait, func() bool {
		again := make([]T, counters*len(late))
		read(localcache.Pick(items, late), again)
		for counter := range counters {
			for n, i := range late {
				out[counter*len(items)+i] = again[counter*len(late)+n]
			}
		}
		late = notYet(len(items), out, errOf)
		return len(late) == 0
	})
}

// notYet returns the indexes of the items that have a result with ErrNotYet.
func notYet[T any](items int, results []T, errOf func(*T) error) (late []int) {
	for at := range results {
		i := at % items
		if errors.Is(errOf(&results[at]), likes.ErrNotYet) && !slices.Contains(late, i) {
			late = append(late, i)
		}
	}
	return late
}
