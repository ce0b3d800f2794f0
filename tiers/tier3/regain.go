package tier3

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// regain restores slot assignments that this database lost in a failover or restore. While they are missing, no
// aggregator counts the likes in those slots.
//
// A slot move updates the slot map in the receiving database first. So if a newer map assigns a slot to this database,
// but the database's own map does not, the database has lost commits. This test is valid only if the caller obtained the
// newest map before it read the database's own map.
//
// After an error, the caller must request its leases again.
func (p *applier) regain(ctx context.Context, newest store.SlotMap, has *store.SlotMap) error {
	lost := newest.Home.Of(p.n)
	kept := has.Home.Of(p.n)
	for s := range lost {
		lost[s] = lost[s] && !kept[s]
	}
	if newest.Version <= has.Version || lost.Len() == 0 {
		return nil
	}

	// Find the offset at which each partition of the lost slots must resume.
	next, err := p.offsetsAtMapVersion(ctx, newest.Version)
	if err != nil {
		return err
	}
	log, err := p.backs.Log.Bounds(ctx)
	if err != nil {
		return err
	}
	newest.Cluster = p.n
	placing := store.Placing{Map: newest, Topic: p.topic, Partitions: p.parts, LeastEpoch: newest.Epoch(p.n), NewEpoch: true}
	for part := range p.parts {
		if !p.in(&lost, part) {
			continue
		}
		to, err := p.resumeOffset(ctx, &lost, part, next[part], log[part])
		if err != nil {
			return err
		}
		placing.Fence = append(placing.Fence, store.SlotOffset{Partition: part, To: to, Ahead: !p.layout.Holds(&has.Home, p.n, part)})
	}

	err = p.breaker.Do(ctx, func(ctx context.Context) error {
		_, err := p.maps.PlaceSlots(ctx, placing)
		return err
	})
	if err != nil {
		return err
	}
	p.hooks.regained(p.n, lost)
	return likes.Errorf(likes.ErrUnavailable, "database %d had lost slots %v, and has them again: its leases are asked for anew", p.n, &lost)
}

// offsetsAtMapVersion finds the offsets that the other databases had reached when they received the given version of
// the slot map. It returns the lowest offset for each partition.
func (p *applier) offsetsAtMapVersion(ctx context.Context, version int64) (next []int64, err error) {
	err = likes.Errorf(likes.ErrUnavailable, "no other database has version %d of the map of slots", version)
	for c, of := range p.backs.Databases {
		if c == p.n || of.Slots == nil {
			continue
		}
		m, _, e := of.Slots.SlotMap(ctx)
		if e != nil || m.Version != version {
			continue
		}
		// The database already has this map version, so PlaceSlots changes nothing and returns its original result.
		placed, e := of.Slots.PlaceSlots(ctx, store.Placing{Map: m, Topic: p.topic, Partitions: p.parts})
		if e != nil || len(placed.Next) != p.parts {
			continue
		}
		if err = nil; next == nil {
			next = slices.Clone(placed.Next)
		}
		for i, n := range placed.Next {
			next[i] = min(next[i], n)
		}
	}
	return next, err
}
