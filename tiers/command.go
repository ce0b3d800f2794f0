package tiers

import (
	"context"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/clock"
	"likectl/pkg/store"
	"likectl/tiers/tier3"
	"likectl/tiers/tier4"
	"likectl/tiers/tier4/bloomfilter"
)

// From tier 4 on, a CLI command writes through the log, and waits until an aggregator has applied its records.

// startCommand starts a command's write path, and an aggregator if none is running.
func (t *Tier) startCommand(ctx context.Context, hooks Hooks) error {
	b := t.unguarded(t.followClock(ctx, clock.NewUnheld(), t.stores.Databases[0], closeClockEvery))
	if err := t.spread(ctx, &b); err != nil {
		return err
	}
	running, err := t.otherAggregatorRuns(ctx)
	if err != nil {
		return err
	}
	if running {
		spare := &spareAggregator{tier: t, backends: &b, hooks: hooks.Aggregator}
		t.Waiting = spare.startIfNeeded
		t.split(&b, tier4.LedgerConfig{Waiting: t.Waiting}, bloomfilter.Config{}, hooks)
		t.opened.Push("spare aggregator", spare.close)
	} else {
		t.split(&b, tier4.LedgerConfig{}, bloomfilter.Config{}, hooks)
		if err := t.startAggregator(ctx, b, hooks.Aggregator, hooks.Forgot); err != nil {
			return err
		}
	}
	return t.startTier1(ctx, hooks.ofWritePath())
}

// otherAggregatorRuns reports whether a process holds the lease of a partition.
func (t *Tier) otherAggregatorRuns(ctx context.Context) (bool, error) {
	if t.stores.Engine == SQLite { // only this process can use an embedded store
		return false, nil
	}
	db := t.stores.Databases[0]
	leases, err := db.Progress(ctx, t.cfg.Kafka.Topic)
	if err != nil {
		return false, err
	}
	now, err := db.Now(ctx)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(leases, func(p store.Progress) bool { return p.Until.After(now) }), nil
}

// spareCheckEvery limits how often a waiting command reads the leases.
const spareCheckEvery = 500 * time.Millisecond

// spareAggregator is an aggregator that starts only if a command waits for the log and the other aggregators are gone. The
// leases that the command saw at its start may be those of another command, or of a process that had just ended.
type spareAggregator struct {
	tier     *Tier
	backends *tier3.Backends
	hooks    tier3.AggregatorHooks

	mu      sync.Mutex
	checked time.Time
	started *tier3.Aggregator
	closed  bool
}

func (s *spareAggregator) startIfNeeded(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.started != nil || time.Since(s.checked) < spareCheckEvery {
		return nil
	}
	s.checked = time.Now()
	running, err := s.tier.otherAggregatorRuns(ctx)
	if err != nil || running {
		return err
	}
	s.started, err = s.tier.newAggregator(ctx, *s.backends, s.hooks)
	return err
}

func (s *spareAggregator) close(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if s.started == nil {
		return nil
	}
	return s.started.Close(ctx)
}
