package bloomfilter

import (
	"context"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Before a window is applied, a lagging filter catches up from the log. It reads at most twice as many records as the
// window has, plus catchUpRecords. The window waits for at most catchUpTimeout.
const catchUpRecords, catchUpTimeout = 256, 250 * time.Millisecond

// Add adds a window's edges to the filters, and reports which edges were certainly not stored before the window. The
// epoch must come from a database snapshot whose applied offsets equal the window's start offsets. Call the returned
// function only if the window's commit is known to have succeeded.
func (f *Filter) Add(ctx context.Context, epoch likes.Epoch, advances []store.Advance, edges []likes.Edge) (absent []bool, committed func()) {
	absent = make([]bool, len(edges))
	if !f.Usable() || epoch == 0 {
		return absent, func() {}
	}
	partitions := make([]int, len(advances))
	for i, a := range advances {
		partitions[i] = a.Partition
	}
	views := f.viewsOf(partitions, edges)
	f.read(ctx, views...)

	var lagging sync.WaitGroup
	for i, a := range advances {
		if v := views[i]; v.epoch == epoch && f.covered(v) < a.From {
			lagging.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
				defer cancel()
				// If the filter cannot catch up, it rules out nothing, and the caller reads the edge store.
				_ = f.catchUp(ctx, v, min(a.From, v.sure+2*(a.To-a.From)+catchUpRecords))
			})
		}
	}
	lagging.Wait()

	var writes []store.BlockWrite
	written := map[int]header{}
	for i, a := range advances {
		v := views[i]
		if v.epoch != epoch || f.covered(v) < a.From {
			continue
		}
		for n, at := range v.at {
			absent[at] = !v.hashes[n].in(&v.blocks[n])
		}
		w := f.extend(v, a.From, a.To)
		writes, written[a.Partition] = append(writes, w), parseHeader(w.Header)
	}
	f.cfg.Cache.WriteBlocks(ctx, writes)
	return absent, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		maps.Copy(f.committed, written)
	}
}

// covered returns the offset below which the view's filter is certain to have every committed edge.
func (f *Filter) covered(v *view) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.committed[v.partition] == v.header {
		return v.ahead
	}
	return v.sure
}

// extend returns a cache write that adds the edges in v to their filter and advances the filter's log offsets.
func (f *Filter) extend(v *view, sure, ahead int64) store.BlockWrite {
	changed, added := addAll(v.hashes, v.blocks, v.length)
	h := v.header
	h.sure = max(v.sure, sure)
	h.ahead = max(v.sure, ahead)
	h.keys += added
	h.nonce = rand.Int64()
	return store.BlockWrite{Name: f.name(v.partition), Old: v.encode(), Header: h.encode(), Blocks: changed}
}

// catchUp adds log records to v's filter, up to the given committed offset. It then reloads v from the cache.
func (f *Filter) catchUp(ctx context.Context, v *view, to int64) error {
	hashes, err := loggedHashes(ctx, f.cfg.Log, v.partition, v.sure, to)
	if err != nil {
		return err
	}
	missed := &view{partition: v.partition, hashes: hashes}
	f.read(ctx, missed)
	if missed.header == v.header {
		f.cfg.Cache.WriteBlocks(ctx, []store.BlockWrite{f.extend(missed, to, to)})
	}
	f.read(ctx, v)
	return v.err
}
