package logtier_test

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"likectl/pkg/clock"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/tiers/simtest"
)

// api is what the simulation asks of an instance.
type api interface {
	Apply(context.Context, []likes.Mutation) []likes.Result
	Counts(context.Context, likes.Counter, []likes.Item, []likes.Version) []likes.Count
	Has(context.Context, likes.Counter, likes.UserID, []likes.Item, []likes.Version) []likes.Membership
	Close(context.Context) error
}

// plain is the protocol of an instance in its plainest form, one call at a time: the
// aggregator is tried against it, and it says which of the rules of an instance each
// run needs.
type plain struct {
	*node
	clock *clock.Clock
	spool *simtest.Spool
	done  chan struct{}
	ends  sync.WaitGroup

	issued likes.Clock // the newest clock
	marks  uint64
	shown  map[store.Key]store.CellValue // the newest count given of each item
}

func startPlain(k *node, c *clock.Clock, sp *simtest.Spool) *plain {
	sp.Use(k.Node)
	s := &plain{node: k, clock: c, spool: sp, done: make(chan struct{}), shown: map[store.Key]store.CellValue{}}
	s.ends.Go(s.drain)
	return s
}

func (s *plain) Close(context.Context) error {
	close(s.done)
	s.ends.Wait()
	return nil
}

func (s *plain) db(item likes.Item) ledger {
	return ledger{s.node, s.dbs[s.slots.Cluster(item)]}
}

// token is a mark: the offset of an operation, absent if it is in a spool.
func token(offset int64) likes.Mark {
	return likes.Mark(binary.BigEndian.AppendUint64([]byte{0x80}, uint64(offset)))
}

func parseToken(m likes.Mark) (offset int64, ok bool) {
	if len(m) != 9 {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64([]byte(m[1:]))), true
}

func (s *plain) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	return []likes.Result{s.apply(ctx, ms[0])}
}

func (s *plain) apply(ctx context.Context, m likes.Mutation) likes.Result {
	var at [1]store.EdgeAt
	var seen [1]store.Cell
	p, key, cell := shard.Partition(m.Edge.Item, partitions), store.Key{Counter: m.Edge.Counter, Item: m.Edge.Item}, []store.CellKey{m.Edge}
	edge := m.Edge
	if m.Op == likes.Add {
		edge.User = 1
	} else {
		simtest.Recents{Node: s.Node}.Get(ctx, cell, seen[:])
	}
	away := s.db(edge.Item).EdgesAt(ctx, "", []likes.Edge{edge}, []int{p}, at[:])
	if s.broken == noSnap && away == nil {
		var got [1]store.Cell
		simtest.Cells{Node: s.Node}.Get(ctx, []store.CellKey{{Counter: key.Counter, Item: key.Item}}, got[:])
		if got[0].Present {
			at[0].Count = store.CountRow{N: got[0].N, Version: likes.CountVersion{Epoch: got[0].Epoch, N: got[0].Version}}
		}
	}
	e, known := s.clock.Bound()
	if !known {
		return likes.Result{Err: likes.Errorf(likes.ErrUnavailable, "no clock")}
	}
	if m.Op != likes.Add {
		upper := s.clock.Time().Add(e)
		if s.broken == notLatest {
			upper = s.clock.Time()
		}
		m.Fixed = max(likes.ClockAt(upper, uint16(s.N)), max(at[0].Clock, likes.Clock(seen[0].Version)).Next())
		if x, ok := s.spool.Latest(m.Edge); ok {
			m.Fixed = max(m.Fixed, x.Fixed.Next())
		}
		s.Mu.Lock() // two operations on one edge that saw the same have two clocks
		m.Fixed = max(m.Fixed, s.issued.Next())
		s.issued = m.Fixed
		s.Mu.Unlock()
	}
	note := func() {
		if m.Op != likes.Add {
			simtest.Recents{Node: s.Node}.Note(ctx, cell, []store.CellValue{{Version: int64(m.Fixed), N: simtest.Bit(m.Op == likes.Set)}}, make([]error, 1))
		}
	}
	if s.broken == notAfter {
		note()
	}
	offset, err := s.append(ctx, m)
	if err != nil {
		return likes.Result{Err: err}
	}
	s.outwait(m.Fixed)
	if s.broken != notAfter {
		note()
	}
	r := likes.Result{Outcome: likes.Accepted, Version: likes.Version{Edge: m.Edge, Epoch: at[0].Count.Version.Epoch, Clock: m.Fixed}}
	if offset >= 0 {
		r.Version.Mark = token(offset)
	}
	if away == nil && offset >= 0 {
		r.Outcome = likes.Changed
		r.Count = likes.Count{N: at[0].Count.N, Version: at[0].Count.Version, Source: likes.FromStore}
		switch {
		case m.Op == likes.Add:
			r.Count.N++
		case at[0].Clock < m.Fixed:
			r.Count.N += simtest.Bit(m.Op == likes.Set) - simtest.Bit(at[0].Liked)
		}
	}
	return r
}

// append puts an operation into the log, or into the spool when that is away: then the
// offset is -1.
func (s *plain) append(ctx context.Context, m likes.Mutation) (int64, error) {
	for tries := 0; tries < 3 && s.spool.Len() == 0; tries++ {
		parts := []store.Part{{Partition: shard.Partition(m.Edge.Item, partitions), Records: []store.Record{record(m)}}}
		if (queue{s.node}).Append(ctx, parts); parts[0].Err == nil {
			return parts[0].First, nil
		}
		<-time.After(50 * time.Millisecond)
	}
	return -1, s.spool.Append(ctx, []likes.Mutation{m})
}

func (s *plain) outwait(c likes.Clock) {
	for {
		e, _ := s.clock.Bound()
		wait := c.Time().Sub(s.clock.Time().Add(-e)) + time.Microsecond
		if wait <= 0 || s.broken == noWait || c == 0 {
			return
		}
		<-time.After(wait)
	}
}

// drain appends what is in the spool to the log.
func (s *plain) drain() {
	for {
		select {
		case <-s.done:
			return
		case <-time.After(200 * time.Millisecond):
		}
		for s.spool.Len() > 0 && !s.Dead.Load() {
			n, err := s.spool.Drain(context.Background(), 1, func(ctx context.Context, ms []likes.Mutation) []likes.Result {
				parts := []store.Part{{Partition: shard.Partition(ms[0].Edge.Item, partitions), Records: []store.Record{record(ms[0])}}}
				queue{s.node}.Append(ctx, parts)
				return []likes.Result{{Err: parts[0].Err}}
			})
			if err != nil || n == 0 {
				break
			}
		}
	}
}

// believed says whether a cell may be read: the cache's tellers live, and the value is
// of the newest epoch that they know.
func (s *plain) believed(ctx context.Context, item likes.Item) (epoch likes.Epoch, ok bool) {
	bs, err := beats{s.node}.Beats(ctx)
	all := s.broken == noBeat
	fresh := [2]bool{all, all}
	e, _ := s.clock.Bound()
	p := shard.Partition(item, partitions)
	for _, b := range bs {
		if b.Cluster != s.slots.Cluster(item) {
			continue
		}
		epoch = max(epoch, b.Epoch)
		if b.Partition == p || b.Partition == partitions {
			fresh[b.Partition/partitions] = fresh[b.Partition/partitions] || s.clock.Time().Add(e).Sub(b.At) < 2*time.Second
		}
	}
	return epoch, err == nil && fresh[0] && fresh[1]
}

func (s *plain) Counts(ctx context.Context, c likes.Counter, items []likes.Item, seen []likes.Version) []likes.Count {
	k := store.Key{Counter: c, Item: items[0]}
	var n likes.Count
	if len(seen) > 0 {
		n = s.countAbove(ctx, k, seen[0])
	} else {
		n = s.count(ctx, k)
	}
	return []likes.Count{n}
}

func answer(v store.CellValue, source likes.Source) likes.Count {
	return likes.Count{N: v.N, Version: likes.CountVersion{Epoch: v.Epoch, N: v.Version}, Source: source}
}

// show keeps the newest count that was given, which later ones are not to be behind.
func (s *plain) show(k store.Key, v store.CellValue) (newest bool) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if v.Before(s.shown[k]) {
		return false
	}
	s.shown[k] = v
	return true
}

func (s *plain) count(ctx context.Context, k store.Key) likes.Count {
	cell := []store.CellKey{{Counter: k.Counter, Item: k.Item}}
	if epoch, ok := s.believed(ctx, k.Item); ok {
		var got [1]store.Cell
		simtest.Cells{Node: s.Node}.Get(ctx, cell, got[:])
		if got[0].Present && got[0].Epoch >= epoch && (s.show(k, got[0].CellValue) || s.broken == noShare) {
			return answer(got[0].CellValue, likes.FromCache)
		}
	}
	var id store.MarkID
	s.Mu.Lock()
	s.marks++
	copy(id[:], s.Name)
	binary.BigEndian.PutUint64(id[8:], s.marks)
	s.Mu.Unlock()
	var errs [1]error
	simtest.Cells{Node: s.Node}.Mark(ctx, id, cell, errs[:])
	var row [1]store.CountRow
	if err := s.db(k.Item).CountsAt(ctx, "", []store.Key{k}, []int{shard.Partition(k.Item, partitions)}, row[:]); err != nil {
		return likes.Count{Err: err}
	}
	v := store.CellValue{Epoch: row[0].Version.Epoch, Version: row[0].Version.N, N: row[0].N}
	if errs[0] != nil {
		id = store.MarkID{}
	}
	simtest.Cells{Node: s.Node}.Put(ctx, id, cell, []store.CellValue{v}, errs[:])
	s.show(k, v)
	return answer(v, likes.FromStore)
}

// countAbove reads a count that includes a token's operation.
func (s *plain) countAbove(ctx context.Context, k store.Key, t likes.Version) likes.Count {
	cell, p := []store.CellKey{{Counter: k.Counter, Item: k.Item}}, shard.Partition(k.Item, partitions)
	offset, logged := parseToken(t.Mark)
	var got [1]store.Cell
	simtest.Cells{Node: s.Node}.Get(ctx, cell, got[:])
	if logged && got[0].Present && got[0].Epoch >= t.Epoch && got[0].Version > offset && t.Clock != 0 && s.show(k, got[0].CellValue) {
		return answer(got[0].CellValue, likes.FromCache)
	}
	var at [1]store.EdgeAt
	edge := t.Edge
	edge.User = max(edge.User, 1)
	if err := s.db(k.Item).EdgesAt(ctx, "", []likes.Edge{edge}, []int{p}, at[:]); err != nil {
		return likes.Count{Err: likes.Errorf(likes.ErrNotYet, "%w", err)}
	}
	r := at[0]
	v := store.CellValue{Epoch: r.Count.Version.Epoch, Version: r.Count.Version.N, N: r.Count.N}
	if s.broken == noSnap && got[0].Present {
		v = got[0].CellValue
	}
	s.show(k, v)
	if s.broken != noShare && s.broken != noSnap {
		simtest.Cells{Node: s.Node}.Put(ctx, store.MarkID{}, cell, []store.CellValue{v}, make([]error, 1))
	}
	if t.Clock != 0 && r.Clock < t.Clock {
		if !logged {
			return likes.Count{Err: likes.Errorf(likes.ErrNotYet, "it is in a spool")}
		}
		v.N += simtest.Bit(s.liked(t)) - simtest.Bit(r.Liked)
	}
	return answer(v, likes.FromStore)
}

// liked says what a token's operation asked for: a real one has it in its mark.
func (s *plain) liked(t likes.Version) bool {
	offset, _ := parseToken(t.Mark)
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return parse(s.logs[shard.Partition(t.Edge.Item, partitions)][offset]).Op == likes.Set
}

func (s *plain) Has(ctx context.Context, c likes.Counter, u likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership {
	e := likes.Edge{Counter: c, Item: items[0], User: u}
	var recent [1]store.Cell
	var r [1]likes.Register
	simtest.Recents{Node: s.Node}.Get(ctx, []store.CellKey{e}, recent[:])
	err := s.db(e.Item).Registers(ctx, e.Counter, e.User, []likes.Item{e.Item}, r[:])
	m := likes.Membership{Liked: r[0].Liked, Clock: r[0].Clock, Err: err}
	if err != nil {
		return []likes.Membership{m}
	}
	if x := likes.Clock(recent[0].Version); recent[0].Present && (x > m.Clock || s.broken == noNewest) {
		m.Liked, m.Clock = recent[0].N == 1, x
	}
	if x, ok := s.spool.Latest(e); ok && x.Fixed > m.Clock {
		m.Liked, m.Clock = x.Op == likes.Set, x.Fixed
	}
	for _, t := range seen {
		if _, logged := parseToken(t.Mark); t.Clock > m.Clock {
			if !logged {
				return []likes.Membership{{Err: likes.Errorf(likes.ErrNotYet, "it is in a spool")}}
			}
			m.Liked, m.Clock = s.liked(t), t.Clock
		}
	}
	return []likes.Membership{m}
}
