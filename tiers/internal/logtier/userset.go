package logtier

import (
	"cmp"
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/tiers/internal/usersets"
)

// A user's cached set is built from the databases alone, so it lacks operations that are only in the log. Sets are
// therefore used only while recent heartbeats show two things: the aggregators are keeping up with the log, and they have
// evicted the set of every user whose edges changed.

// setState describes how current the cached user sets are. It combines the heartbeats of all partitions in use.
type setState struct {
	generation usersets.Generation
	// asOf is the time up to which sets include every acknowledged operation.
	asOf   time.Time
	epochs usersets.Generation
}

// epochs returns a hash of the epochs of all databases, including the epochs listed in the slot map.
func (s *Service) epochs() (g usersets.Generation) {
	m := s.slots.Map()
	for c := range s.Clusters {
		g = g.With(s.beats[c].epoch.Load()).With(int64(m.Epoch(c)))
	}
	return g
}

// sumUpSets combines the heartbeats into a setState. It returns nil unless every partition has a heartbeat of the
// current epoch with a SetRun. Only the watch goroutine calls it.
func (s *Service) sumUpSets() *setState {
	state := &setState{epochs: s.epochs()}
	state.generation = state.epochs
	home := &s.slots.Map().Home
	for c := range s.Clusters {
		for p, b := range s.beats[c].forSets {
			if p == s.parts {
				b.Applied = b.At
			} else if !s.layout.Holds(home, c, p) {
				continue
			}
			if b.Applied.IsZero() || int64(b.Epoch) != s.beats[c].epoch.Load() || s.slots.Behind(c, b.Epoch) {
				return nil
			}
			if state.generation = state.generation.With(b.SetRun); state.asOf.IsZero() || b.Applied.Before(state.asOf) {
				state.asOf = b.Applied
			}
		}
	}
	return state
}

// setGeneration returns the current generation of the cached user sets, or 0 if the sets may be too old to use.
func (s *Service) setGeneration() usersets.Generation {
	if state := s.setState.Load(); state != nil && state.epochs == s.epochs() && s.isRecent(state.asOf) {
		return state.generation
	}
	return 0
}

// readUserSets reads the users' edges from all databases.
func (s *Service) readUserSets(ctx context.Context, users []likes.UserID, limit int) []usersets.Edges {
	read := func(cluster int) []usersets.Edges {
		return usersets.Read(ctx, s.Clusters[cluster].Sets, func(ctx context.Context, ask func(context.Context) error) error {
			return s.on(ctx, cluster, func(ctx context.Context, _ Database) error { return ask(ctx) })
		}, users, limit)
	}
	if s.Stripes > 0 { // any database can answer: all use the same edge store and know the erased users
		return read(shard.Stripe(users[0], len(s.Clusters)))
	}
	home, parts, all := &s.slots.Map().Home, make([][]usersets.Edges, len(s.Clusters)), make([]usersets.Edges, len(users))
	_ = s.each(func(cluster int) error { parts[cluster] = read(cluster); return nil }) // each user has their own error
	for cluster, part := range parts {
		for i, found := range part {
			if len(found.All) < limit { // a truncated result stays unfiltered, so that the caller sees that the limit was reached
				found.All = slices.DeleteFunc(found.All, func(e store.SlotEdge) bool { return home.Cluster(e.Item) != cluster })
			}
			all[i] = usersets.Edges{All: append(all[i].All, found.All...), Err: cmp.Or(all[i].Err, found.Err)}
		}
	}
	return all
}

// readWritten reads edges of one user. Unlike Database.Registers, it never misses a committed window.
func (s *Service) readWritten(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	at, parts := make([][]int, len(s.Clusters)), make([]int, len(edges))
	for i, e := range edges {
		c := s.cluster(e.Item)
		at[c], parts[i] = append(at[c], i), s.partition(e)
	}
	storedEdges := func(db Database, ctx context.Context, topic string, edges []likes.Edge, parts []int, out []store.EdgeAt) error {
		if l := splitOf(db); l != nil {
			return l.StoredEdges(ctx, topic, edges, parts, out)
		}
		return db.EdgesAt(ctx, topic, edges, parts, out)
	}
	return s.each(func(c int) error {
		if len(at[c]) == 0 {
			return nil
		}
		rows := make([]store.EdgeAt, len(at[c]))
		err := readAt(ctx, s, c, near.Pick(edges, at[c]), near.Pick(parts, at[c]), rows, storedEdges,
			func(e likes.Edge) likes.Item { return e.Item }, func(r store.EdgeAt) likes.Epoch { return r.Count.Version.Epoch })
		for n, i := range at[c] {
			if out[i] = rows[n].Register; rows[n].Erased {
				return likes.ErasedError(edges[i].User)
			}
		}
		return err
	})
}

// inMemory returns an edge from its user's set or the in-process cache, whichever is newer. It reports
// false if the edge must be fetched.
func (s *Service) inMemory(e likes.Edge, set usersets.Set, now time.Time) (edge, bool) {
	v, fresh := s.edges.Fresh(e, now)
	if set != "" {
		if stored := edgeOf(set.Register(e)); v.Version <= stored.Version && !v.erased {
			return stored, true
		}
	}
	return v, fresh
}
