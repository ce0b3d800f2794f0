package tiers

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore"
	"likectl/tiers/tier3"
)

// spread configures b to distribute view and share events across stripes, and heartbeats across cache keys. Both stay
// off if an older release of likectl may still be reading the topic.
func (t *Tier) spread(ctx context.Context, b *tier3.Backends) error {
	var allowed atomic.Bool
	b.SpreadEvents = allowed.Load
	if len(b.Databases) > 1 {
		b.Heartbeats = t.stores.Cache.HeartbeatsByDatabase(len(b.Databases), allowed.Load)
	}
	db := t.stores.shared(0)
	if db == nil { // an embedded service is a single process, so spreading would not help
		return nil
	}
	return t.WhenAnswered(ctx, func(ctx context.Context) error {
		yes, err := db.Spread(ctx, t.cfg.Kafka.Topic)
		allowed.Store(yes)
		return err
	})
}

// recoverMoves starts a worker that cleans up after interrupted slot moves. A move freezes its slots, which stops
// aggregators from counting their likes. The worker unfreezes the slots if the moving command has died. It acts only
// while the leads function returns true.
func (t *Tier) recoverMoves(ctx context.Context, leads func() bool) {
	first := t.stores.shared(0)
	if first == nil || len(t.stores.Databases) == 1 {
		return
	}
	m := &slots.Mover{First: first, Log: t.stores.Log, Topic: t.cfg.Kafka.Topic, Stripes: t.cfg.Kafka.Stripes}
	for _, db := range t.stores.Databases {
		m.Databases = append(m.Databases, sqlstore.AsShared(db))
	}
	step := func(ctx context.Context) error {
		if !leads() {
			return lifecycle.ErrSkipped
		}
		found, err := m.Recover(ctx)
		if !found && errors.Is(err, likes.ErrOverloaded) { // the moving command is alive, and holds the lock
			return nil
		}
		if found && err == nil {
			t.log.Warn("a slot move was interrupted, and counting has resumed; `likectl slots list` shows whether the move is finished")
		}
		return err
	}
	job := lifecycle.Job{
		Name:    "slot moves",
		Warning: "slot moves cannot be recovered; if one was interrupted, its slots are not counted; will retry",
		Log:     t.log,
		Every:   time.Second,
	}
	t.opened.Go(ctx, job.Name, func(ctx context.Context) { job.Run(ctx, step) })
}

// instanceIDs returns the source of this instance's id.
func (t *Tier) instanceIDs() store.Instances {
	if t.cfg.Needs().Regions {
		return regionalIDs{t.stores.Databases[0], t.cfg.RegionNumber()}
	}
	return allIDs{t.stores.Databases[0]}
}

// allIDs leases instance ids from the whole range, including the ids that tier 5 reserves for other regions.
type allIDs struct{ store.Instances }

func (a allIDs) LeaseInstance(ctx context.Context, ask store.InstanceAsk) (uint16, error) {
	ask.NoRegions = true
	return a.Instances.LeaseInstance(ctx, ask)
}
