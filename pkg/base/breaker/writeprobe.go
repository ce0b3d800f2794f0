package breaker

import (
	"context"
	"errors"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// This file infers a store's health from real traffic, and sends small
// probes when there is none.

const (
	// probeBackoff is how long probing pauses after a misleading probe: a transaction failed, a probe succeeded, and the
	// next transaction failed again. This happens on a nearly full disk, where a small write may succeed while
	// batches fail. The first failure causes no pause, because every outage would then last at least this long.
	probeBackoff = 2 * time.Second
	// trusted is how long a successful transaction counts as proof of health. An idle process probes at this interval.
	trusted = 10 * time.Second
)

// WriteProbe tracks whether a store accepts writes. It uses the outcomes of real
// transactions, and a small probe write when idle. It is safe for concurrent
// use.
type WriteProbe struct {
	write func(context.Context) error // the probe write

	mu     sync.Mutex
	good   time.Time // time of the last success
	failed time.Time // time of the last failure; zero after a success
	err    error     // the last failure
	// clearedByProbe is true if a probe has cleared a failure, and no real transaction has succeeded since.
	clearedByProbe bool
}

// NewWriteProbe returns a tracker. The probe function must make a small durable write.
func NewWriteProbe(probe func(context.Context) error) *WriteProbe { return &WriteProbe{write: probe} }

// Done records the outcome of a transaction. It ignores errors caused by a
// rejected or invalid batch.
func (w *WriteProbe) Done(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err == nil:
		w.good, w.failed, w.err, w.clearedByProbe = time.Now(), time.Time{}, nil, false
	case errors.Is(err, likes.ErrUnavailable), errors.Is(err, likes.ErrUncertain):
		w.failed, w.err = time.Now(), err
	}
}

// Within reports whether the last write succeeded and happened less than d ago.
func (w *WriteProbe) Within(d time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err == nil && !w.good.IsZero() && time.Since(w.good) < d
}

// Check returns nil if the store accepts writes, and otherwise the error of the last write. It sends a probe only
// if there is no recent success.
func (w *WriteProbe) Check(ctx context.Context) error {
	if w.Within(trusted) {
		return nil
	}
	return w.Ask(ctx)
}

// Ask is like Check, but ignores earlier successes. Use it after an outage.
func (w *WriteProbe) Ask(ctx context.Context) error {
	w.mu.Lock()
	failed, err, clearedByProbe := w.failed, w.err, w.clearedByProbe
	w.mu.Unlock()
	if err != nil && clearedByProbe && time.Since(failed) < probeBackoff {
		return err
	}
	if err := w.write(ctx); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed.Equal(failed) { // no transaction failed during the probe
		w.clearedByProbe = w.clearedByProbe || w.err != nil
		w.good, w.failed, w.err = time.Now(), time.Time{}, nil
	}
	return w.err
}
