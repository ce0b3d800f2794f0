package toplists

import (
	"context"

	"likectl/pkg/store"
)

// The worker remembers the long windows' sums of active items. Otherwise every step would read up to a year of daily counts
// for each. No other process writes those rows while the worker has its job, and any failure starts a new worker.

// maxDaySums limits the remembered sums. An item has two for each counter.
const maxDaySums = 200_000

// currentCounts returns the counts in a tracked window, with the changes of the current step.
func (w *worker) currentCounts(ctx context.Context, keys []store.Key, window Window) ([]int64, error) {
	if window == AllTime {
		return w.counts(ctx, keys, window, w.today)
	}
	counts := make([]int64, len(keys))
	var unknown []store.Key
	var at []int
	for i, k := range keys {
		sum, known := w.daySums.Get(windowKey{k, window})
		counts[i] = sum + w.pending[windowKey{k, window}]
		if !known {
			unknown = append(unknown, k)
			at = append(at, i)
		}
	}
	if len(unknown) == 0 {
		return counts, nil
	}
	stored, err := w.counts(ctx, unknown, window, w.today)
	if err != nil {
		return nil, err
	}
	for n, sum := range stored {
		counts[at[n]] += sum
		if w.active[unknown[n].Item] {
			w.daySums.Put(windowKey{unknown[n], window}, sum)
		}
	}
	return counts, nil
}

// settlePending adds the step's changes to the remembered sums, so that those keep matching the stored daily counts.
func (w *worker) settlePending() {
	for k, change := range w.pending {
		w.addToDaySum(k, change)
	}
	w.pending = nil
	w.active = nil
}

func (w *worker) addToDaySum(k windowKey, change int64) {
	if sum, known := w.daySums.Get(k); known {
		w.daySums.Put(k, sum+change)
	}
}
