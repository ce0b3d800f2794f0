package tiertest

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
)

const (
	// stall is how long the machine must stand still for that to count: half the time that a
	// backend has to answer a probe.
	stall = 250 * time.Millisecond
	// aftermath is how long a stall may show afterwards: breakers that it opened must close,
	// leases be taken again, and a better mode is held back for a second.
	aftermath = 4 * time.Second
)

// watchdog records, in the time of a history, when the machine stood still and how far the
// databases were behind the log.
type watchdog struct {
	h    *History
	stop func()

	mu           sync.Mutex
	stalls, lags []part
}

// startWatchdog watches until stop is called. applied may be nil, see [Fleet.Applied].
func startWatchdog(t *testing.T, h *History, applied func(context.Context) error) *watchdog {
	t.Helper()
	disk, err := os.Create(filepath.Join(t.TempDir(), "watchdog"))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &watchdog{h: h, stop: func() { cancel(); running.Wait() }}
	t.Cleanup(func() { w.stop(); require.NoError(t, disk.Close()) })
	running.Go(func() {
		const every = 25 * time.Millisecond
		for from := h.Now(); retry.Sleep(ctx, every) == nil; from = h.Now() {
			_, _ = disk.WriteAt([]byte{1}, 0) // a disk that stalls stops the databases too
			_ = disk.Sync()
			if now := h.Now(); now-from > int64(every+stall) {
				w.add(&w.stalls, part{from, now})
			}
		}
	})
	if applied != nil {
		running.Go(func() {
			// A record appended just after one poll is covered only by the next.
			for last := h.Now(); ctx.Err() == nil; _ = retry.Sleep(ctx, 200*time.Millisecond) {
				if asked := h.Now(); applied(ctx) == nil || ctx.Err() != nil {
					w.add(&w.lags, part{last, h.Now()})
					last = asked
				}
			}
		})
	}
	return w
}

func (w *watchdog) add(to *[]part, p part) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*to = append(*to, p)
}

// excuses reports whether a call overlapped a stall or its aftermath.
func (w *watchdog) excuses(call part) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.stalls, func(s part) bool { return s.from <= call.to && call.from <= s.to+int64(aftermath) })
}

// allow extends each read's staleness bound by the longest overlapping stall and, for lagging kinds, the longest
// overlapping lag. Exact reads get no allowance.
func (w *watchdog) allow(events []Event, staleness time.Duration, lagging ...Kind) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, e := range events {
		if staleness == 0 || e.write() {
			continue
		}
		within := part{e.Call - int64(staleness), e.Return}
		events[i].Late = longest(w.stalls, within)
		if slices.Contains(lagging, e.Kind) {
			events[i].Late = max(events[i].Late, longest(w.lags, within))
		}
	}
}

func longest(parts []part, within part) (d time.Duration) {
	for _, p := range parts {
		if p.from <= within.to && within.from <= p.to {
			d = max(d, time.Duration(p.to-p.from))
		}
	}
	return d
}
