package tier2_test

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier2"
)

var _ tier2.Primary = primary{}

// primary is the port's database as pkg/store/postgres keeps to it.
type primary struct{ *node }

func (p primary) Commit(ctx context.Context, c store.Commit, answers []store.Written) error {
	c.Writes = slices.Clone(c.Writes) // it may begin when the lane uses them for something else
	out, id := make([]store.Written, len(c.Writes)), int64(0)
	err := p.step(ctx, "write", func() error {
		row := p.dirty.Next()
		moved := map[store.Key]bool{}
		for i, w := range c.Writes {
			key := store.Key{Counter: w.Edge.Counter, Item: w.Edge.Item}
			old := p.edges[w.Edge]
			out[i].Superseded = p.broken != noFence && c.Supersedes(w, old) // that rule is for edges whose clocks show no order
			if out[i].Superseded {
				w = w.Repeating(old)
			}
			now, applied := w.Over(old, c.Replay)
			if row.Keys = append(row.Keys, w.Edge); !applied {
				continue
			}
			p.edges[w.Edge] = now
			n := p.counts[key]
			if d := simtest.Bit(now.Liked) - simtest.Bit(old.Liked); d != 0 {
				if n.N += d; !moved[key] {
					n.Version = likes.CountVersion{Epoch: p.epoch, N: n.Version.N + 1}
				}
				moved[key] = true
				p.counts[key] = n
			}
		}
		for i, w := range c.Writes {
			key := store.Key{Counter: w.Edge.Counter, Item: w.Edge.Item}
			r := p.edges[w.Edge]
			out[i] = store.Written{Applied: true, Superseded: out[i].Superseded, Was: p.was(w.Edge), Clock: r.Clock}
			if !c.Replay {
				out[i].Count, out[i].Version = p.counts[key].N, p.counts[key].Version
			}
			p.history(key, w.Edge)
		}
		id = p.log(row)
		return nil
	})
	if err == nil {
		if copy(answers, out); c.Dirty != nil {
			*c.Dirty = id
		}
	}
	return err
}

// was returns the edge's state before its last change.
func (p primary) was(e likes.Edge) bool {
	h := p.states[e]
	return len(h) > 0 && h[len(h)-1].N == 1
}

func (p primary) log(row simtest.DirtyRow) int64 {
	if p.broken != noRows {
		p.dirty.Rows = append(p.dirty.Rows, row)
	}
	return row.ID
}

func (p primary) Add(ctx context.Context, adds []store.Add, dirty *int64, answers []store.Added) error {
	adds = slices.Clone(adds)
	out, id := make([]store.Added, len(adds)), int64(0)
	err := p.step(ctx, "write", func() error {
		row := p.dirty.Next()
		for i, a := range adds {
			if out[i].New = !p.events[a.Event]; out[i].New {
				p.events[a.Event] = true
				n := p.counts[a.Key]
				p.counts[a.Key] = store.CountRow{N: n.N + 1, Version: likes.CountVersion{Epoch: p.epoch, N: n.Version.N + 1}}
			}
			row.Keys = append(row.Keys, store.CacheKey{Counter: a.Counter, Item: a.Item})
			p.history(a.Key, likes.Edge{})
		}
		for i, a := range adds {
			out[i].Count, out[i].Version = p.counts[a.Key].N, p.counts[a.Key].Version
		}
		id = p.log(row)
		return nil
	})
	if err == nil {
		copy(answers, out)
		*dirty = id
	}
	return err
}

func (p primary) Forget(context.Context, time.Time, int) (int, error) { return 0, nil }

func (p primary) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	return p.step(ctx, "read", func() error {
		for i, item := range items {
			out[i] = p.counts[store.Key{Counter: c, Item: item}]
		}
		return nil
	})
}

func (p primary) Registers(ctx context.Context, c likes.Counter, u likes.UserID, items []likes.Item, out []likes.Register) error {
	return p.step(ctx, "read", func() error {
		for i, item := range items {
			out[i] = p.edges[likes.Edge{Counter: c, Item: item, User: u}]
		}
		return nil
	})
}

// Likers lists nobody: so a list is known to come from somewhere else.
func (p primary) Likers(context.Context, likes.Counter, likes.Item, likes.UserID, int) ([]likes.Member, error) {
	return nil, nil
}

func (p primary) LikedBy(context.Context, likes.Counter, likes.UserID, likes.Item, int) ([]likes.Member, error) {
	return nil, errors.ErrUnsupported
}

func (p primary) LatestLikers(context.Context, likes.Counter, []likes.Item, likes.Member, int) ([][]likes.Member, error) {
	return nil, errors.ErrUnsupported
}

func (p primary) LatestLikes(context.Context, likes.Counter, likes.UserID, likes.ItemType, likes.Member, int) ([]likes.Member, error) {
	return nil, errors.ErrUnsupported
}

func (p primary) Now(ctx context.Context) (now time.Time, err error) {
	err = p.Skewed(func() error {
		return p.step(ctx, "now", func() error { now = time.Now(); return nil })
	})
	return now, err
}

func (p primary) Dirty(ctx context.Context, age time.Duration, limit int) (rows []store.Dirty, err error) {
	if p.On("slow") {
		age += slowest
	}
	err = p.step(ctx, "pass", func() error { rows = p.dirty.Older(age, limit); return nil })
	return rows, err
}

func (p primary) State(ctx context.Context, keys []store.CacheKey, out []store.CacheValue) error {
	return p.step(ctx, "read", func() error {
		for i, k := range keys {
			out[i] = p.hold(k)
		}
		return nil
	})
}

// hold returns the correct value for a cache entry.
func (w *world) hold(k store.CacheKey) store.CacheValue {
	if k.User == 0 {
		n := w.counts[store.Key{Counter: k.Counter, Item: k.Item}]
		return store.CacheValue{Epoch: w.epoch, Version: n.Version.N, N: n.N}
	}
	r := w.edges[k]
	return store.CacheValue{Epoch: w.epoch, Version: int64(r.Clock), N: simtest.Bit(r.Liked)}
}

func (p primary) Clean(ctx context.Context, ids []int64) error {
	return p.step(ctx, "clean", func() error {
		if p.broken == cleanByItem {
			ids = p.ofSameItems(ids)
		}
		p.dirty.Clean(ids)
		return nil
	})
}

// ofSameItems returns the ids of all rows that name an item of these.
func (p primary) ofSameItems(ids []int64) (all []int64) {
	touched := map[likes.Item]bool{}
	for _, row := range p.dirty.Rows {
		for _, k := range row.Keys {
			touched[k.Item] = touched[k.Item] || slices.Contains(ids, row.ID)
		}
	}
	for _, row := range p.dirty.Rows {
		if touched[row.Keys[0].Item] || slices.Contains(ids, row.ID) {
			all = append(all, row.ID)
		}
	}
	return all
}

func (p primary) DirtyRows(ctx context.Context, limit int) (n int, oldest time.Duration, err error) {
	err = p.step(ctx, "pass", func() error { n, oldest = p.dirty.Count(limit); return nil })
	return n, oldest, err
}
