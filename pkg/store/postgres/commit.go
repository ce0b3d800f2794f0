package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// firstYear and lastYear limit a like's time, so that it fits in 64 bits of microseconds.
const firstYear, lastYear = 1, 9999

// Commit implements [store.Edges] with one statement. It returns ErrInvalid if an edge appears twice or the writes are
// unsorted. Unsorted writes could deadlock.
func (s *Store) Commit(ctx context.Context, c store.Commit, out []store.Written) error {
	if len(c.Writes) == 0 {
		return nil
	}
	if err := check(c.Writes); err != nil {
		return err
	}

	if len(c.Writes) == 1 && !c.Replay {
		if applied, err := s.commitOne(ctx, c, &out[0]); applied || err != nil {
			return err
		}
	}

	statement := issueStatement
	if c.Replay {
		statement = replayStatement
	}
	var fixed int // the end of the parameters that are the same in every attempt
	encode := func(p *params) {
		s.encode(p, c)
		if c.Replay {
			encodeCauses(p, c.Writes)
		}
		fixed = p.mark()
	}

	return s.write(ctx, fmt.Sprintf("write %d edges", len(c.Writes)), encode,
		func(ctx context.Context, p *params) error {
			a := commitResults{writes: c.Writes, out: out[:len(c.Writes)], replay: c.Replay}
			clear(a.out)

			err := s.with(ctx, func(on session) error {
				if !c.Replay {
					p.back(fixed)
					s.encodeTimes(ctx, p, c)
				}
				a.epoch = on.epoch
				return on.run(ctx, statement, p, a.row)
			})
			if overdue(err) || (err == nil && !c.Replay && a.late()) {
				return s.late(ctx)
			}
			if err == nil && c.Dirty != nil {
				*c.Dirty = a.dirty
			}
			return err
		})
}

// write encodes a transaction's parameters and calls the attempt function, retrying while that is safe. On each call,
// the attempt function must discard any results of its earlier calls.
func (s *Store) write(ctx context.Context, what string, encode func(*params), attempt func(context.Context, *params) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	if err := s.ready(ctx); err != nil {
		return s.writeErr(what, err)
	}
	p := s.params.Get().(*params) //nolint:forcetypeassert // the pool holds only *params
	defer s.params.Put(p)
	p.reset()
	encode(p)
	if err := withRetries(ctx, retryable, func() error { return attempt(ctx, p) }); err != nil {
		return s.writeErr(what, err)
	}
	return nil
}

func check(ws []store.Write) error {
	for i := range ws {
		if i > 0 && ws[i-1].Edge.Compare(ws[i].Edge) >= 0 {
			return likes.Errorf(likes.ErrInvalid, "writes[%d] (%v) does not follow the one before in key order; nothing was applied", i, ws[i].Edge)
		}
		if y := ws[i].LikedAt.Year(); y < firstYear || y > lastYear {
			return likes.Errorf(likes.ErrInvalid, "writes[%d] (%v): liked_at is in the year %d; nothing was applied", i, ws[i].Edge, y)
		}
	}
	return nil
}

func (s *Store) encode(p *params, c store.Commit) {
	ws := c.Writes
	n := len(ws)
	p.int2s(n, func(i int) int16 { return int16(ws[i].Edge.Counter) })
	p.int2s(n, func(i int) int16 { return int16(ws[i].Edge.Item.Type) })
	p.int8s(n, func(i int) int64 { return int64(ws[i].Edge.Item.ID) })
	p.int8s(n, func(i int) int64 { return int64(ws[i].Edge.User) })
	p.int8s(n, func(i int) int64 { return int64(ws[i].Clock) })
	p.times(n, func(i int) time.Time { return ws[i].LikedAt })
	p.bools(n, func(i int) bool { return ws[i].Liked })
	p.uuids(n, func(i int) [16]byte { return s.hash(ws[i].Edge.User) })
	if !c.Replay {
		encodeRestarted(p, ws)
	}
}

// encodeTimes adds the parameters that differ in each attempt to commit new writes.
func (s *Store) encodeTimes(ctx context.Context, p *params, c store.Commit) {
	p.int8(s.serverDeadline(ctx))
	p.int8(int64(c.Present()))
}

func encodeRestarted(p *params, ws []store.Write) {
	var restarted []likes.Clock
	for i := range ws {
		if ws[i].Restarted && ws[i].Liked {
			restarted = append(restarted, ws[i].Clock)
		}
	}
	p.int8s(len(restarted), func(i int) int64 { return int64(restarted[i]) })
}

// commitResults maps a batch's result rows to its writes.
type commitResults struct {
	writes []store.Write
	out    []store.Written
	replay bool
	epoch  likes.Epoch
	dirty  int64
	next   int // index of the write that the next result row probably belongs to
}

func (a *commitResults) row(v [][]byte) {
	e := likes.Edge{
		Counter: likes.Counter(smallint(v[0])),
		Item:    likes.Item{Type: likes.ItemType(smallint(v[1])), ID: likes.ItemID(bigint(v[2]))},
		User:    likes.UserID(bigint(v[3])),
	}
	switch {
	case e.Counter == 0:
		a.erased(e.User)
		return
	case e.Counter == dirtyCounter:
		a.dirty = dirtyID(a.epoch, bigint(v[3]))
		return
	case e.User == 0:
		a.counter(e, bigint(v[5]), bigint(v[6]))
		return
	}
	i := a.next
	if i >= len(a.writes) || a.writes[i].Edge != e {
		i = a.find(e)
	}
	a.next = i + 1
	a.out[i].Applied = true
	a.out[i].Was = boolean(v[4])
	a.out[i].Clock = likes.Clock(bigint(v[5]))
	a.out[i].Superseded = !a.replay && a.writes[i].Liked != (bigint(v[6]) == 1)
}

// late reports whether a batch of new operations missed its deadline. Such a batch returns no edges. A batch that met
// its deadline returns a row for every edge whose user is not erased.
func (a *commitResults) late() bool {
	return a.next == 0 && slices.ContainsFunc(a.out, func(w store.Written) bool { return !w.Erased })
}

func (a *commitResults) erased(user likes.UserID) {
	for i := range a.writes {
		if a.writes[i].Edge.User == user {
			a.out[i].Erased = true
		}
	}
}

// counter copies an item's count into the result of each write that was applied to that item.
func (a *commitResults) counter(first likes.Edge, n, version int64) {
	for i := a.find(first); i < len(a.writes); i++ {
		e := &a.writes[i].Edge
		if e.Counter != first.Counter || e.Item != first.Item {
			return
		}
		if a.out[i].Applied {
			a.out[i].Count, a.out[i].Version = n, likes.CountVersion{Epoch: a.epoch, N: version}
		}
	}
}

// find returns the index of the first write whose edge is e or sorts after e.
func (a *commitResults) find(e likes.Edge) int {
	i, _ := slices.BinarySearchFunc(a.writes, e, func(w store.Write, e likes.Edge) int { return w.Edge.Compare(e) })
	return i
}
