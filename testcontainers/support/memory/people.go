package memory

import (
	"cmp"
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// erasure is a store.Erasure plus the user's id. Real stores delete the id when the erasure finishes.
type erasure struct {
	store.Erasure
	user likes.UserID
}

var _ store.Users = (*Service)(nil)

// HashUser implements [store.Users]. A zero key suffices, since nothing is persisted.
func (s *Service) HashUser(user likes.UserID) store.UserHash {
	return store.UserHashKey{}.Hash(user)
}

// BeginErase implements [store.Users].
func (s *Service) BeginErase(_ context.Context, users []likes.UserID, into likes.UserID) error {
	if err := store.CheckErase(users, into); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, gone := s.erased[into]; gone {
		return store.ErrGone(into)
	}
	for _, user := range users {
		if e, there := s.erased[user]; there {
			if err := store.CheckBegun(user, e.Erasure, e.Into, into); err != nil {
				return err
			}
		} else if s.receives(user) {
			return store.ErrReceives(user)
		}
	}
	for _, user := range users {
		if _, there := s.erased[user]; !there {
			e := store.Erasure{User: s.HashUser(user), Begun: now(), Merged: into != 0, Into: into}
			s.erased[user] = &erasure{Erasure: e, user: user}
		}
	}
	return nil
}

// receives reports whether the user is the target of an unfinished merge.
func (s *Service) receives(user likes.UserID) bool {
	for _, e := range s.erased {
		if e.Into == user {
			return true
		}
	}
	return false
}

// anyErased returns ErrErased for the first of the users who has been erased, or nil.
func (s *Service) anyErased(users []likes.UserID) error {
	for _, user := range users {
		if _, gone := s.erased[user]; gone {
			return likes.ErasedError(user)
		}
	}
	return nil
}

// StepErase implements [store.Users]. It handles all of the user's items, blocks and follows in the last step.
func (s *Service) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	if err := store.CheckStep(limit); err != nil {
		return store.Erasure{}, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	e, begun := s.erased[user]
	switch {
	case !begun:
		return store.Erasure{}, store.ErrNotBegun(user)
	case !e.Finished.IsZero():
		return e.Erasure, nil
	}

	edges := s.edgesOf(user)
	for _, edge := range edges[:min(limit, len(edges))] {
		removed := s.edges[edge]
		if removed.Liked {
			e.Edges++
		} else {
			e.Tombstones++
		}
		delete(s.edges, edge)
		change := -number01(removed.Liked)

		// A merge gives the edge to the other user, who may have liked the item too.
		if e.Into != 0 {
			edge.User = e.Into
			before := s.edges[edge]
			merged := store.Union(ctx, edge.Counter, before, removed)
			s.edges[edge] = merged
			change += number01(merged.Liked) - number01(before.Liked)
		}
		if change != 0 {
			s.step(likes.Edge{Counter: edge.Counter, Item: edge.Item}, change)
		}
	}

	if len(edges) < limit {
		e.Relations = s.catalog.give(user, e.Into)
		e.Finished, e.Into = now(), 0
	}
	return e.Erasure, nil
}

// edgesOf returns the user's edges in key order.
func (s *Service) edgesOf(user likes.UserID) (of []likes.Edge) {
	for g := range s.edges {
		if g.User == user {
			of = append(of, g)
		}
	}
	slices.SortFunc(of, likes.Edge.Compare)
	return of
}

// Erasure implements [store.Users].
func (s *Service) Erasure(_ context.Context, user likes.UserID) (store.Erasure, bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e, there := s.erased[user]; there {
		return e.Erasure, true, nil
	}
	return store.Erasure{}, false, nil
}

// Unfinished implements [store.Users].
func (s *Service) Unfinished(_ context.Context, limit int) ([]likes.UserID, error) {
	if err := store.CheckStep(limit); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*erasure
	for _, e := range s.erased {
		if e.Finished.IsZero() {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b *erasure) int { return cmp.Or(a.Begun.Compare(b.Begun), cmp.Compare(a.user, b.user)) })
	var users []likes.UserID
	for _, e := range all[:min(limit, len(all))] {
		users = append(users, e.user)
	}
	return users, nil
}

// Remains implements [store.Users].
func (s *Service) Remains(_ context.Context, user likes.UserID) (rest store.Remains, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.edgesOf(user) {
		if s.edges[g].Liked {
			rest.Edges++
		} else {
			rest.Tombstones++
		}
	}
	rest.Relations = s.catalog.clone().give(user, 0)
	return rest, nil
}

// now returns the time, truncated to the precision that stores keep.
func now() time.Time { return time.Now().Truncate(time.Microsecond).UTC() }

func number01(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
