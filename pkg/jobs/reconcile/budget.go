package reconcile

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// edgesPerCounter, times the size of the sample, is the number of edges that a scheduled pass may recount.
	edgesPerCounter = 100
	// maxSavingPasses limits how long a large counter waits, since its count may be large only because it is wrong.
	maxSavingPasses = 100
	// impossibleCount is the value from which the API refuses to serve a count.
	impossibleCount = 1 << 62
)

// countReader is the part of [store.Edges] that predicts the cost of a recount.
type countReader interface {
	Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error
}

// addCosts records about how many edges each counter has. Without a usable count, it assumes one.
func addCosts(ctx context.Context, a store.Auditor, keys []store.Key, costs map[store.Key]int64) error {
	items := map[likes.Counter][]likes.Item{}
	for _, k := range keys {
		costs[k] = 1
		items[k.Counter] = append(items[k.Counter], k.Item)
	}
	db, ok := a.(countReader)
	if !ok {
		return nil
	}
	for counter, some := range items {
		rows := make([]store.CountRow, len(some))
		if err := db.Counts(ctx, counter, some, rows); err != nil {
			return err
		}
		for i, row := range rows {
			if row.N > 0 && row.N < impossibleCount {
				costs[store.Key{Counter: counter, Item: some[i]}] = row.N
			}
		}
	}
	return nil
}

// budget limits the edges that scheduled passes recount. The instances take turns, so the limit holds for the whole service.
// A counter that needs over half of a pass is large. One such counter at a time gets half of each pass, until that covers it.
type budget struct {
	perPass int64
	large   store.Key
	lacking int64 // edges still to be saved for the large counter; 0 if none waits
}

// spend chooses the counters that a pass recounts, in the order of the keys. The large counter comes first, if it is due.
func (b *budget) spend(keys []store.Key, costs map[store.Key]int64) (chosen, skipped []store.Key) {
	half, left := b.perPass/2, b.perPass
	first := slices.IndexFunc(keys, func(k store.Key) bool { return costs[k] > half })
	if b.lacking == 0 && first >= 0 {
		b.large = keys[first]
		b.lacking = min(costs[b.large], maxSavingPasses*half)
	}
	if b.lacking > 0 {
		left -= half
		b.lacking = max(0, b.lacking-half)
		if b.lacking == 0 {
			chosen = append(chosen, b.large)
			costs[b.large] = max(costs[b.large], half+1) // it may be missing from this sample
		}
	}
	for _, k := range keys {
		if costs[k] > min(left, half) {
			skipped = append(skipped, k)
			continue
		}
		left -= costs[k]
		chosen = append(chosen, k)
	}
	return chosen, skipped
}
