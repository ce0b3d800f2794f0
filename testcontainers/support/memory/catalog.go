package memory

import (
	"context"
	"maps"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// catalog holds items, blocks and follows. The service's mutex guards it.
type catalog struct {
	items   map[likes.Item]visibility.Item
	blocks  map[store.Block]struct{}
	follows map[store.Follow]struct{}
	topics  map[likes.Item]string
}

var _ store.Catalog = (*Service)(nil)

func newCatalog() catalog {
	return catalog{
		items:   make(map[likes.Item]visibility.Item),
		blocks:  make(map[store.Block]struct{}),
		follows: make(map[store.Follow]struct{}),
		topics:  make(map[likes.Item]string),
	}
}

// PutItem implements [store.Catalog].
func (s *Service) PutItem(_ context.Context, c store.ItemChange) (visibility.Item, bool, error) {
	if err := c.Validate(); err != nil {
		return visibility.Item{}, false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.anyErased(c.Names()); err != nil {
		return visibility.Item{}, false, err
	}
	was := s.catalog.items[c.Item]
	now := c.Over(was)
	s.catalog.items[c.Item] = now
	return now, now != was, nil
}

// PutBlock implements [store.Catalog].
func (s *Service) PutBlock(_ context.Context, b store.Block, on bool) (bool, error) {
	if err := b.Validate(); err != nil {
		return false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.anyErased(store.Named(on, b.Names())); err != nil {
		return false, err
	}
	return put(s.catalog.blocks, b, on), nil
}

// PutFollow implements [store.Catalog].
func (s *Service) PutFollow(_ context.Context, f store.Follow, on bool) (bool, error) {
	if err := f.Validate(); err != nil {
		return false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.anyErased(store.Named(on, f.Names())); err != nil {
		return false, err
	}
	return put(s.catalog.follows, f, on), nil
}

// put adds k to the set or removes it, and reports whether the set changed.
func put[K comparable](set map[K]struct{}, k K, on bool) bool {
	_, was := set[k]
	if on {
		set[k] = struct{}{}
	} else {
		delete(set, k)
	}
	return was != on
}

// Facts implements [store.Catalog].
func (s *Service) Facts(_ context.Context, viewer likes.UserID, items []likes.Item, out []visibility.Facts) error {
	if err := store.CheckFacts(viewer, items); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, item := range items {
		var f visibility.Facts
		if row, known := s.catalog.items[item]; known {
			f = row.Facts()
		}
		_, f.Follows = s.catalog.follows[store.Follow{Follower: viewer, Followee: f.Owner}]
		_, blocked := s.catalog.blocks[store.Block{Item: item, Blocked: viewer}]
		f.Blocked = blocked || s.catalog.between(viewer, f.Owner)
		out[i] = f
	}
	return nil
}

// between reports whether either user blocks the other. It is always false for user 0.
func (c *catalog) between(a, b likes.UserID) bool {
	_, ab := c.blocks[store.Block{Blocker: a, Blocked: b}]
	_, ba := c.blocks[store.Block{Blocker: b, Blocked: a}]
	return ab || ba
}

// Restricts implements [store.Catalog].
func (s *Service) Restricts(context.Context) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for b := range s.catalog.blocks {
		if b.Blocker == 0 {
			return true, nil
		}
	}
	return len(s.catalog.items) > 0, nil
}

// Blocked implements [store.Catalog].
func (s *Service) Blocked(_ context.Context, viewer likes.UserID, users []likes.UserID, out []bool) error {
	if err := store.CheckBlocked(viewer, users); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, user := range users {
		out[i] = s.catalog.between(viewer, user)
	}
	return nil
}

// Totals implements [store.Catalog].
func (s *Service) Totals(_ context.Context, user likes.UserID) (store.Totals, error) {
	if err := likes.CheckUser(user); err != nil {
		return store.Totals{}, err
	}
	t := store.NewTotals()
	s.mu.Lock()
	defer s.mu.Unlock()
	for e, r := range s.edges {
		if row, known := s.catalog.items[e.Item]; e.User == user && r.Liked && (!known || row.State == visibility.Live) {
			t.Given[e.Counter]++
		}
	}
	for key, c := range s.counts {
		switch row := s.catalog.items[key.Item]; {
		case row.Owner != user || row.State != visibility.Live || c.N == 0:
		case row.HideCounts:
			t.ReceivedHidden[key.Counter] += c.N
		default:
			t.Received[key.Counter] += c.N
		}
	}
	return t, nil
}

// give transfers a user's items, blocks and follows to another user, and returns how many there were. If the new
// user is 0, the items lose their owner, and the blocks and follows are deleted. A block or follow is also deleted
// if it would have the same user on both sides.
func (c *catalog) give(user, to likes.UserID) (n int64) {
	for item, row := range c.items {
		if row.Owner == user {
			row.Owner = to
			c.items[item] = row
			n++
		}
	}

	replace := func(u likes.UserID) likes.UserID {
		if u == user {
			return to
		}
		return u
	}
	for b := range c.blocks {
		if b.Blocker != user && b.Blocked != user {
			continue
		}
		delete(c.blocks, b)
		n++
		b.Blocker = replace(b.Blocker)
		b.Blocked = replace(b.Blocked)
		if to != 0 && b.Blocker != b.Blocked {
			c.blocks[b] = struct{}{}
		}
	}

	for f := range c.follows {
		if f.Follower != user && f.Followee != user {
			continue
		}
		delete(c.follows, f)
		n++
		f.Follower = replace(f.Follower)
		f.Followee = replace(f.Followee)
		if to != 0 && f.Follower != f.Followee {
			c.follows[f] = struct{}{}
		}
	}
	return n
}

func (c *catalog) clone() *catalog {
	return &catalog{items: maps.Clone(c.items), blocks: maps.Clone(c.blocks), follows: maps.Clone(c.follows), topics: maps.Clone(c.topics)}
}
