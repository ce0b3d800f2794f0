package logtier

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/internal/usersets"
)

// A user's set comes from the databases alone, without what is recent. So it is used only while
// the heartbeats, or they and the feed, show that it has everything that the contract's staleness asks for.

// userSet returns the set of a user who asks about n items, and whether it was read for this
// call; nil if there is none.
func (s *Service) userSet(ctx context.Context, c likes.Counter, user likes.UserID, n int) (*usersets.Set, bool) {
	var epochs int64 // grows with that of any database
	for i := range s.Clusters {
		if _, ok := s.Clusters[i].Database.(store.UserSets); !ok {
			return nil, false
		}
		epochs += s.beats[i].epoch.Load()
	}
	return s.sets.Get(ctx, c, user, n, likes.Epoch(epochs))
}

// readUserSet implements [usersets.Read].
func (s *Service) readUserSet(ctx context.Context, c likes.Counter, user likes.UserID, limit int) ([]store.SlotEdge, time.Duration, error) {
	life := s.withinContract()
	if life < s.timing.minSetLife {
		return nil, 0, nil
	}
	home, parts := &s.slots.Map().Home, make([][]store.SlotEdge, len(s.Clusters))
	err := s.each(func(cluster int) error {
		return s.on(ctx, cluster, func(ctx context.Context, db Database) (err error) {
			parts[cluster], err = db.(store.UserSets).UserSet(ctx, c, user, limit) //nolint:forcetypeassert // userSet has checked
			return err
		})
	})
	for cluster, part := range parts {
		if len(part) >= limit { // incomplete, which the length must go on showing
			return part, life, err
		}
		parts[cluster] = slices.DeleteFunc(part, func(e store.SlotEdge) bool { return home.Cluster(e.Item) != cluster })
	}
	return slices.Concat(parts...), life, err
}

// withinContract returns for how long what the databases have now is new enough for has_liked.
func (s *Service) withinContract() time.Duration {
	e, known := s.Clock.Bound()
	if !known {
		return 0
	}
	now, home := s.Clock.Time().Add(e), &s.slots.Map().Home
	applied := now.UnixMicro()
	for c := range s.Clusters {
		for g := range s.layout.Groups() {
			if !s.layout.Holds(home, c, g) {
				continue
			}
			p := s.progressOf(c, g)
			if p == nil || int64(p.epoch) != s.beats[c].epoch.Load() || s.slots.Behind(c, p.epoch) {
				return 0
			}
			applied = min(applied, p.at)
		}
	}
	return time.UnixMicro(applied).Add(s.contract.EdgeStaleness).Sub(now)
}

// inMemory returns an edge from its user's set or the in-process cache, whichever is newer, unless it
// has to be looked up.
func (s *Service) inMemory(e likes.Edge, set *usersets.Set, now time.Time) (edge, bool) {
	v, fresh := s.edges.Fresh(e, now)
	if set != nil {
		if stored := edgeOf(set.Register(e.Item)); v.Version <= stored.Version && !v.erased {
			return stored, true
		}
	}
	return v, fresh
}
