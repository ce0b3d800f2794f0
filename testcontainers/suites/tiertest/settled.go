package tiertest

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"likectl/tiers"
)

// Heartbeats follows how current an instance finds the shared cache, from tier 3 on.
type Heartbeats struct{ upTo atomic.Int64 }

// Watched is the instance's hook of that name.
func (h *Heartbeats) Watched(age time.Duration, err error) {
	if err == nil {
		h.upTo.Store(time.Now().Add(-age).UnixMicro())
	}
}

// Cover returns an error unless the instance knows that the cache has all changes up to a time.
func (h *Heartbeats) Cover(at time.Time) error {
	if upTo := time.UnixMicro(h.upTo.Load()); !upTo.After(at) {
		return fmt.Errorf("the heartbeats are %v behind", at.Sub(upTo))
	}
	return nil
}

// Applied returns an error unless the databases have applied the whole log, and have no dirty rows.
func Applied(ctx context.Context, t *tiers.Tier, s *tiers.Stores) error {
	ends, err := s.Log.Bounds(ctx)
	if err != nil {
		return err
	}
	ledgers := t.Ledgers
	ledgers.Slots = s.Ledgers("").Slots
	left, err := ledgers.Left(ctx, ends)
	if err != nil {
		return err
	}

	dirty, _, err := s.All.DirtyRows(ctx, 1)
	if err == nil && left+int64(dirty) > 0 {
		return fmt.Errorf("%d records and %d dirty rows are left", left, dirty)
	}
	return err
}
