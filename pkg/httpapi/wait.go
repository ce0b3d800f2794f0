package httpapi

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/likes"
)

// A read is retried while a write named in its version tokens is not visible yet. The pause between retries doubles
// from firstPause to maxPause. It starts short, since most writes become visible within a few milliseconds. A wait of
// 200 ms makes 11 retries.
const (
	firstPause = time.Millisecond
	maxPause   = 32 * time.Millisecond
)

// waiter paces the retries of a read that waits for the client's earlier writes to become visible. All
// retries share one timeout.
type waiter struct {
	atMost time.Duration
	until  time.Time // the deadline; zero before the first pause
	timer  *time.Timer
	seen   []likes.Version
}

// waiter returns the waiter of a read that must include these versions.
func (c *call) waiter(seen []likes.Version) *waiter {
	return &waiter{atMost: c.api.cfg.Limits.MinVersionWait, seen: seen}
}

// stop ends the waiter's timer, if it has one.
func (w *waiter) stop() {
	if w.timer != nil {
		w.timer.Stop()
	}
}

// pause sleeps, at most until the timeout, and reports whether to retry.
func (w *waiter) pause(ctx context.Context, d time.Duration) bool {
	if w.until.IsZero() {
		w.until = time.Now().Add(w.atMost)
	}
	left := time.Until(w.until)
	if left <= 0 {
		return false
	}
	if d = min(d, left); w.timer == nil {
		w.timer = time.NewTimer(d)
	} else {
		w.timer.Reset(d)
	}
	select {
	case <-w.timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// readWithRetry reads items by calling ask, which must order its results like a [likes.PageReader]. It retries the items that
// fail with ErrNotYet, until the waiter or the context times out. A read without version tokens is never retried.
func readWithRetry[T any](ctx context.Context, w *waiter, items []likes.Item, ask func([]likes.Item) []T, errOf func(T) error) []T {
	answers := ask(items)
	if len(w.seen) == 0 {
		return answers
	}
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		var missing []int
		for i, a := range answers {
			if errors.Is(errOf(a), likes.ErrNotYet) && !slices.Contains(missing, i%len(items)) {
				missing = append(missing, i%len(items))
			}
		}
		if len(missing) == 0 || !w.pause(ctx, pause) {
			return answers
		}
		again := make([]likes.Item, len(missing))
		for i, at := range missing {
			again[i] = items[at]
		}
		for i, a := range ask(again) {
			answers[i/len(again)*len(items)+missing[i%len(again)]] = a
		}
	}
}
