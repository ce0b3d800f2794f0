package tier2

import (
	"context"
	"slices"
	"sync"

	"likectl/pkg/cells"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// startUpdate brings a commit to the cache in the background, so that the lane is free for the next batch.
// [Service.awaitUpdates] waits for it.
func (s *Service) startUpdate(ctx context.Context, row int64, counts *cells.Batch, writes []store.Write) {
	done := make(chan struct{})
	earlier := s.updated.Swap(&done)
	go func() {
		defer close(done)
		s.update(context.WithoutCancel(ctx), row, counts, writes) // the cache has its own timeout
		if earlier != nil {
			<-*earlier
		}
	}()
}

// awaitUpdates returns when all updates that have started are over, or when the context ends.
func (s *Service) awaitUpdates(ctx context.Context) {
	if done := s.updated.Load(); done != nil {
		select {
		case <-*done:
		case <-ctx.Done():
		}
	}
}

// update corrects the cached counts, evicts the edges and notes them in their users' sets, all at once. It needs no lease,
// and revokes those of concurrent readers (rule R2 in doc.go).
func (s *Service) update(ctx context.Context, row int64, counts *cells.Batch, writes []store.Write) {
	edges := cells.Batch{Keys: make([]store.CellKey, len(writes))}
	for i := range writes {
		edges.Keys[i] = writes[i].Edge
	}
	var others sync.WaitGroup
	dropped, noted := true, true
	if len(writes) > 0 {
		others.Go(func() { dropped = s.cache.Drop(ctx, &edges) == 0 })
		others.Go(func() { noted = s.sets.Note(ctx, writes) == nil })
	}
	offered := s.cache.Offer(ctx, counts)
	if others.Wait(); !offered || !dropped || !noted {
		return // the dirty row remains
	}
	s.cleaner.addUnfilled(counts.Keys, edges.Keys, s.timing.bulk)
	s.cleaner.add(counts.Keys, row)
}

// fillWritten adds written counts and edges to the cache, for other instances and for an outage of the primary.
func (s *Service) fillWritten(ctx context.Context, keys []store.CellKey) {
	ctx, cancel := context.WithTimeout(ctx, s.timing.readTimeout)
	defer cancel()
	slices.SortFunc(keys, likes.Edge.Compare)
	b := cells.Batch{Keys: slices.Compact(keys)}
	b.Values = make([]store.CellValue, len(b.Keys))
	if lease := s.cache.Mark(ctx, &b); lease.Placed() && s.state(ctx, b.Keys, b.Values) == nil {
		s.cache.Put(ctx, lease, &b)
	}
}
