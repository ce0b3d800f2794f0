package simtest

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// State is the value of a count or an edge from a given time on.
type State struct {
	At time.Time
	store.CacheValue
}

// Within returns the states that held at any time in an interval. The initial state is the zero value.
func Within(h []State, from, to time.Time) []store.CacheValue {
	var all []store.CacheValue
	var last store.CacheValue
	for _, s := range h {
		if s.At.After(to) {
			break
		}
		if s.At.After(from) && len(all) == 0 {
			all = append(all, last)
		}
		if s.At.After(from) {
			all = append(all, s.CacheValue)
		}
		last = s.CacheValue
	}
	if len(all) == 0 {
		all = append(all, last)
	}
	return all
}

// DirtyRows are the rows of a [store.DirtyLog].
type DirtyRows struct {
	Rows []DirtyRow
	last int64
}

// DirtyRow is a dirty row with its commit time.
type DirtyRow struct {
	store.Dirty
	At time.Time
}

// Next returns a row that begins now, which is not in the log yet.
func (d *DirtyRows) Next(keys ...store.CacheKey) DirtyRow {
	d.last++
	return DirtyRow{store.Dirty{ID: d.last, Keys: keys}, time.Now()}
}

// Older returns the first rows that have reached the given age.
func (d *DirtyRows) Older(age time.Duration, limit int) (rows []store.Dirty) {
	for _, row := range d.Rows {
		if time.Since(row.At) >= age && len(rows) < limit {
			rows = append(rows, row.Dirty)
		}
	}
	return rows
}

// Clean removes rows.
func (d *DirtyRows) Clean(ids []int64) {
	d.Rows = slices.DeleteFunc(d.Rows, func(row DirtyRow) bool { return slices.Contains(ids, row.ID) })
}

// Count returns how many rows there are, and the age of the oldest.
func (d *DirtyRows) Count(limit int) (n int, oldest time.Duration) {
	if n = min(len(d.Rows), limit); n > 0 {
		oldest = time.Since(d.Rows[0].At)
	}
	return n, oldest
}

// Op is a write: what it asked for, from when to when, and its acknowledgement, if there was
// one.
type Op struct {
	likes.Mutation
	Began, End time.Time
	Acked      bool
	likes.Result
}

// Ops are the writes of a run.
type Ops []*Op

// Begin notes a write that begins now.
func (w *World) Begin(m likes.Mutation) *Op {
	o := &Op{Mutation: m, Began: time.Now()}
	w.Judge.Lock()
	defer w.Judge.Unlock()
	w.Ops = append(w.Ops, o)
	return o
}

// End records a write's result, and whether the client received it.
func (w *World) End(o *Op, acked bool, r likes.Result) {
	w.Judge.Lock()
	defer w.Judge.Unlock()
	o.End, o.Acked, o.Result = time.Now(), acked, r
}

// Token picks the write whose version token a read carries, or nil half of the time. has is set for a membership read.
func (w *World) Token(rng *rand.Rand, has bool) *Op {
	w.Judge.Lock()
	defer w.Judge.Unlock()
	if len(w.Ops) > 0 && rng.IntN(2) == 0 {
		if o := w.Ops[rng.IntN(len(w.Ops))]; o.Acked && (!has || o.Op != likes.Add) {
			return o
		}
	}
	return nil
}

// Explained reports whether some operation requested this edge state, with no acknowledged opposite operation starting
// after it.
func (ops Ops) Explained(e likes.Edge, liked bool) bool {
	overruled := func(since time.Time) bool {
		return slices.ContainsFunc(ops, func(p *Op) bool {
			return p.Edge == e && p.Acked && (p.Op == likes.Set) != liked && p.Began.After(since)
		})
	}
	if !liked && !overruled(time.Time{}) {
		return true
	}
	return slices.ContainsFunc(ops, func(o *Op) bool {
		if o.Edge != e || (o.Op == likes.Set) != liked {
			return false
		}
		return !o.Acked || !overruled(o.End)
	})
}

// Reader is the read interface of an instance under test.
type Reader interface {
	Counts(ctx context.Context, c likes.Counter, items []likes.Item, seen []likes.Version) []likes.Count
	Has(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership
}

// AnswersAtRest checks that an instance returns exact results after all activity has ended.
func (w *World) AnswersAtRest(ctx context.Context, s Reader, items []likes.Item, users []likes.UserID, count func(store.Key) int64, liked func(likes.Edge) bool) {
	for _, item := range items {
		c := s.Counts(ctx, likes.Likes, []likes.Item{item}, nil)[0]
		if c.Err != nil || c.N != count(store.Key{Counter: likes.Likes, Item: item}) {
			w.Wrong("a count is wrong at rest")
		}
		for _, u := range users {
			m := s.Has(ctx, likes.Likes, u, []likes.Item{item}, nil)[0]
			if m.Err != nil || m.Liked != liked(likes.Edge{Counter: likes.Likes, Item: item, User: u}) {
				w.Wrong("a membership is wrong at rest")
			}
		}
	}
}
