// Package memory implements [likes.Service] with maps and one mutex. Tests use it as the reference model for every
// tier. It is not for production: nothing is durable, and listings sort on every page.
package memory

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

// epoch is constant, because a Service never fails over.
const epoch likes.Epoch = 1

// Service holds the state of every edge, and the counts derived from the edges.
type Service struct {
	mu     sync.Mutex
	edges  map[likes.Edge]likes.Register
	events map[event]struct{}
	counts map[likes.Edge]likes.Count // keyed by counter and item; the key's User is always 0

	catalog catalog
	erased  map[likes.UserID]*erasure
}

// event is the deduplication key of an Add.
type event struct {
	counter likes.Counter
	item    likes.Item
	id      likes.EventID
}

var _ likes.Service = (*Service)(nil)

// New returns an empty service.
func New() *Service {
	return &Service{
		edges:  make(map[likes.Edge]likes.Register),
		events: make(map[event]struct{}),
		counts: make(map[likes.Edge]likes.Count),

		catalog: newCatalog(),
		erased:  make(map[likes.UserID]*erasure),
	}
}

// Apply implements [likes.Service].
func (s *Service) Apply(_ context.Context, ms []likes.Mutation) []likes.Result {
	out := make([]likes.Result, len(ms))
	err := likes.CheckApply(len(ms))
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, m := range ms {
		if err := cmp.Or(err, m.Validate()); err != nil {
			out[i].Err = err
			continue
		}
		if m.Op == likes.Add {
			out[i] = s.add(m)
		} else {
			out[i] = s.apply(m)
		}
	}
	return out
}

// add applies a valid Add mutation. Its event id is kept forever for deduplication. The caller holds s.mu.
func (s *Service) add(m likes.Mutation) likes.Result {
	r := likes.Result{Outcome: likes.Unchanged, Version: likes.Version{Edge: m.Edge, Epoch: epoch}}
	key := likes.Edge{Counter: m.Edge.Counter, Item: m.Edge.Item}
	of := event{m.Edge.Counter, m.Edge.Item, m.Event}
	if _, ok := s.events[of]; !ok {
		s.events[of] = struct{}{}
		s.step(key, 1)
		r.Outcome = likes.Changed
	}
	if m.Fixed == 0 {
		r.Count = s.count(key)
	}
	return r
}

// step adds a delta to a count and increments the count's version.
func (s *Service) step(key likes.Edge, by int64) {
	c := s.counts[key]
	c.N += by
	c.Version = likes.CountVersion{Epoch: epoch, N: c.Version.N + 1}
	s.counts[key] = c
}

// apply applies a valid Set or Clear mutation. The caller holds s.mu.
func (s *Service) apply(m likes.Mutation) likes.Result {
	switch _, erased := s.erased[m.Edge.User]; {
	case erased && m.Fixed == 0:
		return likes.Result{Err: likes.ErasedError(m.Edge.User)}
	case erased:
		return likes.Result{Outcome: likes.Superseded, Version: likes.Version{Edge: m.Edge, Clock: m.Fixed}}
	}

	was := s.edges[m.Edge]
	liked := m.Op == likes.Set
	fresh := true
	var now likes.Register
	if m.Fixed == 0 {
		clock := max(likes.ClockAt(time.Now(), 0), m.After.Next())
		now, _ = was.Issue(liked, clock, begun(m, clock))
	} else {
		now, fresh = was.Replay(liked, m.Fixed, begun(m, m.Fixed))
	}
	s.edges[m.Edge] = now

	key := likes.Edge{Counter: m.Edge.Counter, Item: m.Edge.Item}
	switch {
	case now.Liked && !was.Liked:
		s.step(key, 1)
	case was.Liked && !now.Liked:
		s.step(key, -1)
	}

	r := likes.Result{Outcome: likes.Unchanged, Version: likes.Version{Edge: m.Edge, Epoch: epoch, Clock: now.Clock}}
	switch {
	case !fresh:
		r.Outcome = likes.Superseded
	case now.Liked != was.Liked:
		r.Outcome = likes.Changed
	}
	if m.Fixed == 0 {
		r.Count = s.count(key)
	}
	return r
}

// Counts implements [likes.Service].
func (s *Service) Counts(_ context.Context, c likes.Counter, items []likes.Item, seen []likes.Version) []likes.Count {
	out := make([]likes.Count, len(items))
	err := likes.CheckCounts(c, items)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, item := range items {
		if err := cmp.Or(err, s.reached(c, item, seen)); err != nil {
			out[i].Err = err
			continue
		}
		out[i] = s.count(likes.Edge{Counter: c, Item: item})
	}
	return out
}

func (s *Service) count(key likes.Edge) likes.Count {
	c := s.counts[key]
	c.AsOf, c.Source = time.Now(), likes.FromStore
	return c
}

// Has implements [likes.Service].
func (s *Service) Has(_ context.Context, c likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership {
	out := make([]likes.Membership, len(items))
	err := likes.CheckHas(c, user, items)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, item := range items {
		if err := cmp.Or(err, s.reached(c, item, seen)); err != nil {
			out[i].Err = err
			continue
		}
		r := s.edges[likes.Edge{Counter: c, Item: item, User: user}]
		out[i] = likes.Membership{Liked: r.Liked, Clock: r.Clock}
		if r.Liked {
			out[i].LikedAt = r.LikedAt
		}
	}
	return out
}

// reached returns ErrNotYet for a version that this service has not reached. That happens only with a token from
// another epoch.
func (s *Service) reached(c likes.Counter, item likes.Item, seen []likes.Version) error {
	for _, v := range seen {
		if v.Edge.Counter == c && v.Edge.Item == item && s.edges[v.Edge].Clock < v.Clock {
			return likes.Errorf(likes.ErrNotYet, "%v of %v have not reached clock %v", c, item, v.Clock) // omit the user, because errors are logged
		}
	}
	return nil
}

// Likers implements [likes.Service].
func (s *Service) Likers(_ context.Context, c likes.Counter, item likes.Item, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	after, err := listing.ParseLikersCursor(cur, c, item)
	if err := cmp.Or(likes.CheckPage(c, limit), item.Validate(), err); err != nil {
		return nil, "", err
	}
	page, more := s.page(limit,
		func(e likes.Edge) bool { return e.Counter == c && e.Item == item && e.User > after },
		func(a, b likes.Edge) int { return cmp.Compare(a.User, b.User) })
	if !more {
		return page, "", nil
	}
	return page, listing.LikersCursor(c, item, page[limit-1].Edge.User), nil
}

// LikedBy implements [likes.Service].
func (s *Service) LikedBy(_ context.Context, c likes.Counter, user likes.UserID, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	after, err := listing.ParseLikedByCursor(cur, c, user)
	if err := cmp.Or(likes.CheckPage(c, limit), likes.CheckUser(user), err); err != nil {
		return nil, "", err
	}
	byItem := func(a, b likes.Item) int { return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(b.ID, a.ID)) }
	page, more := s.page(limit,
		func(e likes.Edge) bool {
			return e.Counter == c && e.User == user && (cur == "" || byItem(e.Item, after) > 0)
		},
		func(a, b likes.Edge) int { return byItem(a.Item, b.Item) })
	if !more {
		return page, "", nil
	}
	return page, listing.LikedByCursor(c, user, page[limit-1].Edge.Item), nil
}

// LatestLikers implements [listing.ByTime].
func (s *Service) LatestLikers(_ context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	pages := make([][]likes.Member, len(items))
	for i, item := range items {
		after.Edge.Counter, after.Edge.Item = c, item
		pages[i] = s.latest(after, limit, func(e likes.Edge) bool { return e.Counter == c && e.Item == item })
	}
	return pages, nil
}

// LatestLikes implements [listing.ByTime].
func (s *Service) LatestLikes(_ context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	return s.latest(after, limit, func(e likes.Edge) bool { return e.Counter == c && e.User == user && (of == 0 || e.Item.Type == of) }), nil
}

func (s *Service) latest(after likes.Member, limit int, in func(likes.Edge) bool) []likes.Member {
	all, _ := s.page(math.MaxInt, in, likes.Edge.Compare)
	all = slices.DeleteFunc(all, func(m likes.Member) bool { return listing.Newest(after, m) >= 0 })
	slices.SortFunc(all, listing.Newest)
	return all[:min(len(all), limit)]
}

// page returns the first liked edges that match the filter, in the given order. It also reports whether there are
// more.
func (s *Service) page(limit int, in func(likes.Edge) bool, order func(a, b likes.Edge) int) ([]likes.Member, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []likes.Member
	for e, r := range s.edges {
		if r.Liked && in(e) {
			all = append(all, likes.Member{Edge: e, LikedAt: r.LikedAt})
		}
	}
	slices.SortFunc(all, func(a, b likes.Member) int { return order(a.Edge, b.Edge) })
	return all[:min(limit, len(all))], len(all) > limit
}

// Contract implements [likes.Service].
func (s *Service) Contract() likes.Contract {
	return likes.Contract{
		Name: "a map and a mutex", Ack: likes.AckMemory,
		ReadYourWrites: true, ExactChanged: true, CountEqualsEdges: true,
		Losses: []likes.Loss{{Backend: "the process", Lost: "every edge and count"}},
	}
}

// begun returns the time of the like: m.LikedAt if it is set, and otherwise the operation's timestamp.
func begun(m likes.Mutation, clock likes.Clock) time.Time {
	if m.LikedAt.IsZero() {
		return clock.Time()
	}
	return m.LikedAt
}
