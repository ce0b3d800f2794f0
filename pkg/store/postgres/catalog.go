package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// PutItem implements [store.Catalog] with one statement.
func (s *Store) PutItem(ctx context.Context, c store.ItemChange) (now visibility.Item, changed bool, err error) {
	if err := c.Validate(); err != nil {
		return visibility.Item{}, false, err
	}
	err = s.put(ctx, fmt.Sprintf("put item %d:%d", c.Item.Type, c.Item.ID), putItemStatement, c.Names(), func(p *params) {
		s.encodeChange(p, c)
	}, func(v [][]byte) {
		changed = boolean(v[0])
		now = decodeItem(c.Item, v[1:])
	})
	if err != nil {
		return visibility.Item{}, false, err
	}
	return now, changed, nil
}

// AddItem stores a new item and its text id with one statement. The item's id must be the entry's key. If the key or the
// item exists, AddItem leaves the item as it is. The result named reports that the key belongs to the entry's text.
func (s *Store) AddItem(ctx context.Context, name ids.Entry, c store.ItemChange) (added, named bool, err error) {
	if err := c.Validate(); err != nil {
		return false, false, err
	}
	err = s.put(ctx, fmt.Sprintf("add item %d:%d", c.Item.Type, c.Item.ID), addItemStatement, c.Names(), func(p *params) {
		s.encodeChange(p, c)
		p.int8(name.Digest)
		p.text(name.Text)
	}, func(v [][]byte) { added, named = boolean(v[0]), boolean(v[1]) })
	return added && err == nil, named && err == nil, err
}

func (s *Store) encodeChange(p *params, c store.ItemChange) {
	p.int2(int16(c.Item.Type))
	p.int8(int64(c.Item.ID))
	owner := likes.UserID(-1)
	if c.Owner != nil {
		owner = *c.Owner
	}
	p.int8(int64(owner))
	p.int2(int16(c.Level))
	p.int2(int16(c.State))
	p.int2(optionalFlag(c.HideCounts))
	p.bool(s.divided.Load())
	p.int2(optionalFlag(c.Locked))
}

// optionalFlag encodes a flag for putItemSQL.
func optionalFlag(on *bool) int16 {
	switch {
	case on == nil:
		return -1
	case *on:
		return 1
	default:
		return 0
	}
}

// PutBlock implements [store.Catalog] with one statement.
func (s *Store) PutBlock(ctx context.Context, b store.Block, on bool) (bool, error) {
	if err := b.Validate(); err != nil {
		return false, err
	}
	if b.Blocker > 0 {
		return s.putPair(ctx, "put a block", putBlockStatement, b.Names(), on)
	}
	return s.putMember(ctx, "put a block of an item", putItemBlockStatement, store.Named(on, b.Names()), func(p *params) {
		p.int2(int16(b.Item.Type))
		p.int8(int64(b.Item.ID))
		p.int8(int64(b.Blocked))
		p.bool(on)
	})
}

// PutFollow implements [store.Catalog] with one statement.
func (s *Store) PutFollow(ctx context.Context, f store.Follow, on bool) (bool, error) {
	if err := f.Validate(); err != nil {
		return false, err
	}
	return s.putPair(ctx, "put a follow", putFollowStatement, f.Names(), on)
}

func (s *Store) putPair(ctx context.Context, what, statement string, pair []likes.UserID, on bool) (bool, error) {
	return s.putMember(ctx, what, statement, store.Named(on, pair), func(p *params) {
		p.int8(int64(pair[0]))
		p.int8(int64(pair[1]))
		p.bool(on)
	})
}

// putMember adds or removes a block or a follow, and reports whether that changed anything.
func (s *Store) putMember(ctx context.Context, what, statement string, names []likes.UserID, encode func(*params)) (changed bool, err error) {
	err = s.put(ctx, what, statement, names, encode, func(v [][]byte) { changed = boolean(v[0]) })
	return changed && err == nil, err
}

// put runs a statement that changes an item, a block or a follow, and retries while that is safe. The statement
// carries a deadline. Otherwise it could reach the server after the caller has given up, and make a private item
// public again.
func (s *Store) put(ctx context.Context, what, statement string, names []likes.UserID, encode func(*params), row func([][]byte)) error {
	var fixed int
	var refused error
	err := s.write(ctx, what, func(p *params) {
		encode(p)
		p.uuids(len(names), func(i int) [16]byte { return s.hash(names[i]) })
		fixed = p.mark()
	}, func(ctx context.Context, p *params) error {
		p.back(fixed)
		p.int8(s.serverDeadline(ctx))
		answered := false
		err := s.withServer(ctx, func(on session) error {
			return on.run(ctx, statement, p, func(v [][]byte) { answered = true; row(v) })
		})
		if err != nil {
			return err
		}
		if answered {
			return nil
		}
		// The statement returned no row. Either a user is erased, or the deadline has passed, or another transaction
		// inserted the item concurrently (see putItemSQL).
		var gone bool
		if refused, gone = s.anyErased(ctx, names); gone {
			return nil
		}
		return s.late(ctx)
	})
	return errors.Join(err, refused)
}

// anyErased reports whether any of the users has been erased. If so, it also returns ErrErased for the first such
// user.
func (s *Store) anyErased(ctx context.Context, users []likes.UserID) (refused error, any bool) {
	for _, user := range users {
		if _, gone, err := s.Erasure(ctx, user); err == nil && gone {
			return likes.ErasedError(user), true
		}
	}
	return nil, false
}

// Facts implements [store.Catalog] with one statement.
func (s *Store) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []visibility.Facts) error {
	if err := store.CheckFacts(viewer, items); err != nil || len(items) == 0 {
		return err
	}
	out = out[:len(items)]
	return s.read(ctx, fmt.Sprintf("read facts about %d items", len(items)), factsStatement, func(p *params) {
		p.int8s(len(items), func(int) int64 { return int64(viewer) })
		encodeItems(p, items)
	}, func(v [][]byte) {
		n := bigint(v[0]) - 1
		var f visibility.Facts
		if row := v[3:]; row[0] != nil {
			f = decodeItem(items[n], row).Facts()
		}
		f.Follows = boolean(v[1])
		f.Blocked = boolean(v[2])
		out[n] = f
	})
}

// TiesTo fills in the Follows and Blocked fields of facts for a viewer. The caller supplies the other fields, which it
// may have read from other databases.
func (s *Store) TiesTo(ctx context.Context, viewer likes.UserID, items []likes.Item, facts []visibility.Facts) error {
	if viewer == visibility.Anonymous {
		return nil
	}
	return s.read(ctx, fmt.Sprintf("read blocks and follows for %d items", len(items)), tiesStatement, func(p *params) {
		p.int8(int64(viewer))
		encodeItems(p, items)
		p.int8s(len(items), func(i int) int64 { return int64(facts[i].Owner) })
	}, func(v [][]byte) {
		f := &facts[bigint(v[0])-1]
		f.Follows, f.Blocked = boolean(v[1]), boolean(v[2])
	})
}

// Restricts implements [store.Catalog].
func (s *Store) Restricts(ctx context.Context) (any bool, err error) {
	err = s.read(ctx, "check for restrictions", restrictsStatement, func(*params) {}, func(v [][]byte) { any = boolean(v[0]) })
	return any, err
}

// Blocked implements [store.Catalog] with one statement.
func (s *Store) Blocked(ctx context.Context, viewer likes.UserID, users []likes.UserID, out []bool) error {
	if err := store.CheckBlocked(viewer, users); err != nil || len(users) == 0 {
		return err
	}
	out = out[:len(users)]
	return s.read(ctx, fmt.Sprintf("read blocks of %d users", len(users)), blockedStatement, func(p *params) {
		p.int8(int64(viewer))
		p.int8s(len(users), func(i int) int64 { return int64(users[i]) })
	}, func(v [][]byte) {
		out[bigint(v[0])-1] = boolean(v[1])
	})
}

// Totals implements [store.Catalog] with one statement. Its cost grows with the number of items that the user
// likes and owns.
func (s *Store) Totals(ctx context.Context, user likes.UserID) (store.Totals, error) {
	if err := likes.CheckUser(user); err != nil {
		return store.Totals{}, err
	}
	var t store.Totals
	err := s.read(ctx, "add up a user's totals", totalsStatement, func(p *params) {
		t = store.NewTotals()
		p.int8(int64(user))
		all := likes.Counters()
		p.int2s(len(all), func(i int) int16 { return int16(all[i]) })
	}, func(v [][]byte) {
		sums := [...]map[likes.Counter]int64{t.Given, t.Received, t.ReceivedHidden}[binary.BigEndian.Uint32(v[0])]
		sums[likes.Counter(smallint(v[1]))] = bigint(v[2])
	})
	if err != nil {
		return store.Totals{}, err
	}
	return t, nil
}

// CountNotLive implements [store.Owner].
func (s *Store) CountNotLive(ctx context.Context, items []likes.Item) (n int64, err error) {
	err = s.read(ctx, "count hidden and deleted items", notLiveStatement,
		func(p *params) { encodeItems(p, items) },
		func(v [][]byte) { n = bigint(v[0]) })
	return n, err
}

// Owned implements [store.Owner] with one range scan of the index by owner.
func (s *Store) Owned(ctx context.Context, owner likes.UserID, after likes.Item, limit int) (items []visibility.Item, err error) {
	err = s.read(ctx, "read what a user owns", ownedStatement, func(p *params) {
		items = items[:0]
		p.int8(int64(owner))
		p.int2(int16(after.Type))
		p.int8(int64(after.ID))
		p.int8(int64(limit))
	}, func(v [][]byte) {
		item := likes.Item{Type: likes.ItemType(smallint(v[0])), ID: likes.ItemID(bigint(v[1]))}
		items = append(items, decodeItem(item, v[2:]))
	})
	if err != nil {
		return nil, err
	}
	return items, nil
}
