package tier3_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
)

var (
	_ tier3.Store      = ledger{}
	_ store.Log        = queue{}
	_ store.Heartbeats = heartbeats{}
)

// ledger is the port's database as pkg/store/postgres keeps to it.
type ledger struct {
	*node
	*database
}

func (l ledger) Lease(ctx context.Context, ask store.LeaseAsk) (mine []store.PartitionLease, err error) {
	err = l.step(ctx, l.database, "lease", func() error {
		now := time.Now()
		l.members[ask.Member] = now.Add(ask.TTL)
		l.blind[ask.Member] = ask.Blind
		living, seeing := 0, 0
		for m, until := range l.members {
			living += int(simtest.Bit(until.After(now)))
			seeing += int(simtest.Bit(until.After(now) && !l.blind[m]))
		}
		held, among := 0, seeing
		if seeing == 0 {
			among = living
		}
		fair := (ask.Partitions + among - 1) / among
		if ask.Blind && seeing > 0 {
			fair = 0
		}
		for p := range ask.Partitions {
			r := &l.shares[p]
			switch {
			case r.member == ask.Member && held < fair:
				held++
				r.until = now.Add(ask.TTL)
			case r.member == ask.Member:
				r.member, r.until = "", time.Time{}
			}
		}
		for p := range ask.Partitions {
			if r := &l.shares[p]; held < fair && !r.until.After(now) {
				if r.Epoch++; l.broken == noFence {
					r.Epoch--
				}
				held++
				r.member, r.until = ask.Member, now.Add(ask.TTL)
			}
			if l.shares[p].member == ask.Member {
				s := l.shares[p].PartitionLease
				s.Unpublished = slices.Clone(s.Unpublished)
				mine = append(mine, s)
			}
		}
		return nil
	})
	return mine, err
}

func (l ledger) Leave(ctx context.Context, _, member string) error {
	return l.step(ctx, l.database, "lease", func() error {
		delete(l.members, member)
		for p := range l.shares {
			if r := &l.shares[p]; r.member == member {
				r.member, r.until = "", time.Time{}
			}
		}
		return nil
	})
}

func (l ledger) CommitWindow(ctx context.Context, w store.Window) (store.Committed, error) {
	w.Advances, w.Writes, w.Adds = slices.Clone(w.Advances), slices.Clone(w.Writes), slices.Clone(w.Adds) // it may land later
	for i := range w.Advances {
		w.Advances[i].Unpublished = slices.Clone(w.Advances[i].Unpublished)
	}
	l.waitForDisk(ctx, len(w.Writes), diskWriteTime)
	if l.windowTime > 0 {
		<-time.After(l.windowTime)
	}
	var done store.Committed // read only if the step has answered: else it may land later
	err := l.step(ctx, l.database, "write", func() (err error) {
		done, err = l.window(w)
		return err
	})
	if l.broken == splitOffsets && err == nil {
		err = l.step(ctx, l.database, "write", func() error { return l.advance(w) })
	}
	if err != nil {
		return store.Committed{}, err
	}
	return done, nil
}

// window is the transaction.
func (l ledger) window(w store.Window) (done store.Committed, err error) {
	if l.refuse != nil {
		if err := l.refuse(w); err != nil {
			return done, err
		}
	}
	if err := l.fence(w); err != nil {
		l.Say("%s fenced in database %d: %v", l.Name, l.n, err)
		return done, err
	}
	if l.broken != splitOffsets {
		_ = l.advance(w)
	}
	done.Epoch = l.epoch
	moved := map[store.Key]int64{}
	for _, x := range w.Writes {
		old := l.edges[x.Edge]
		now, applied := x.Over(old, true)
		if l.broken == skipNoops && now.Liked == old.Liked {
			applied = false
		}
		if !applied {
			continue
		}
		done.Applied++
		l.edges[x.Edge] = now
		l.written(x.Edge)
		key := store.Key{Counter: x.Edge.Counter, Item: x.Edge.Item}
		moved[key] += simtest.Bit(now.Liked) - simtest.Bit(old.Liked)
	}
	for _, a := range w.Adds {
		if !l.events[a.Event] {
			done.Applied++
			l.events[a.Event] = true
			moved[a.Key]++
		}
	}
	for key, d := range moved {
		if d != 0 {
			l.counts[key] += d
			done.Changed = append(done.Changed, store.Counted{Key: key, N: l.counts[key]})
			l.counted(key)
		}
	}
	slices.SortFunc(done.Changed, func(a, b store.Counted) int { return a.Compare(b.Key) })
	l.Say("%s commits in database %d: %v, %d writes, %d adds, changed %v", l.Name, l.n, spans(w.Advances), len(w.Writes), len(w.Adds), done.Changed)
	return done, nil
}

func spans(as []store.Advance) (out [][3]int64) {
	for _, a := range as {
		out = append(out, [3]int64{int64(a.Partition), a.From, a.To})
	}
	return out
}

func (l ledger) fence(w store.Window) error {
	for _, a := range w.Advances {
		r := &l.shares[a.Partition]
		if (r.Epoch != a.Epoch || r.Next != a.From) && l.broken != noFence {
			return likes.Errorf(likes.ErrFenced, "partition %d is at %d under epoch %d, the window is for %d under %d", a.Partition, r.Next, r.Epoch, a.From, a.Epoch)
		}
	}
	return nil
}

func (l ledger) advance(w store.Window) error {
	for _, a := range w.Advances {
		r := &l.shares[a.Partition]
		r.Next, r.Unpublished = a.To, a.Unpublished
		if r.member != "" {
			r.until = time.Now().Add(w.TTL)
		}
	}
	return nil
}

func (l ledger) Rewind(ctx context.Context, _ string, partition int, to int64) error {
	return l.step(ctx, l.database, "lease", func() error {
		if r := &l.shares[partition]; to < r.Next {
			r.Next = to
			l.epoch++
			for key := range l.counts {
				l.counted(key)
			}
		}
		return nil
	})
}

func (l ledger) Progress(ctx context.Context, _ string) (all []store.Progress, err error) {
	err = l.step(ctx, l.database, "read", func() error {
		for _, r := range l.shares {
			all = append(all, store.Progress{PartitionLease: r.PartitionLease, Member: r.member, Until: r.until})
		}
		return nil
	})
	return all, err
}

func (l ledger) row(k store.Key) store.CountRow {
	return store.CountRow{N: l.counts[k], Version: l.label(k)}
}

func (l ledger) EdgesAt(ctx context.Context, _ string, edges []likes.Edge, at []int, out []store.EdgeAt) error {
	l.waitForDisk(ctx, len(edges), diskReadTime)
	if l.broken == noSnap {
		defer func() {
			<-time.After(300 * time.Millisecond)
			_ = l.step(ctx, l.database, "read", func() error {
				for i, e := range edges {
					out[i].Register = l.edges[e]
				}
				return nil
			})
		}()
	}
	return l.step(ctx, l.database, "read", func() error {
		if l.timesOutAt > 0 && len(edges) >= l.timesOutAt {
			return likes.Errorf(likes.ErrUnavailable, "timeout")
		}
		for i, e := range edges {
			out[i] = store.EdgeAt{Register: l.edges[e], Erased: slices.Contains(l.erased, e.User), Count: l.row(store.Key{Counter: e.Counter, Item: e.Item})}
			if at[i] != shard.Partition(e.Item, partitions) {
				l.Wrong("a read names another partition than the item's")
			}
		}
		return nil
	})
}

func (l ledger) CountsAt(ctx context.Context, _ string, keys []store.Key, at []int, out []store.CountRow) error {
	return l.step(ctx, l.database, "read", func() error {
		for i, k := range keys {
			out[i] = l.row(k)
			if at[i] != shard.Partition(k.Item, partitions) {
				l.Wrong("a read names another partition than the item's")
			}
		}
		return nil
	})
}

func (l ledger) EventsAt(ctx context.Context, _ string, adds []store.Add, at []int, out []store.EventAt) error {
	return l.step(ctx, l.database, "read", func() error {
		for i, a := range adds {
			out[i] = store.EventAt{Known: l.events[a.Event], Next: l.shares[at[i]].Next}
		}
		return nil
	})
}

func (l ledger) Registers(ctx context.Context, c likes.Counter, u likes.UserID, items []likes.Item, out []likes.Register) error {
	l.readForFeed(ctx, items)
	return l.step(ctx, l.database, "read", func() error {
		for i, item := range items {
			out[i] = l.edges[likes.Edge{Counter: c, Item: item, User: u}]
			if l.broken == noNewest { // every recent is newer than this
				out[i].Clock = min(out[i].Clock, 1)
			}
		}
		return nil
	})
}

func (l ledger) Likers(context.Context, likes.Counter, likes.Item, likes.UserID, int) ([]likes.Member, error) {
	return nil, errors.ErrUnsupported
}

func (l ledger) LikedBy(context.Context, likes.Counter, likes.UserID, likes.Item, int) ([]likes.Member, error) {
	return nil, errors.ErrUnsupported
}

func (l ledger) LatestLikers(context.Context, likes.Counter, []likes.Item, likes.Member, int) ([][]likes.Member, error) {
	return nil, errors.ErrUnsupported
}

func (l ledger) LatestLikes(context.Context, likes.Counter, likes.UserID, likes.ItemType, likes.Member, int) ([]likes.Member, error) {
	return nil, errors.ErrUnsupported
}

func (l ledger) Now(ctx context.Context) (now time.Time, err error) {
	err = l.Skewed(func() error {
		return l.step(ctx, l.database, "now", func() error { now = time.Now(); return nil })
	})
	return now, err
}

func (l ledger) Dirty(ctx context.Context, age time.Duration, limit int) (rows []store.Dirty, err error) {
	err = l.step(ctx, l.database, "pass", func() error { rows = l.dirty.Older(age, limit); return nil })
	return rows, err
}

func (l ledger) State(context.Context, []store.CacheKey, []store.CacheValue) error {
	return errors.ErrUnsupported // responses may arrive out of offset order
}

func (l ledger) Clean(ctx context.Context, ids []int64) error {
	return l.step(ctx, l.database, "clean", func() error { l.dirty.Clean(ids); return nil })
}

func (l ledger) DirtyRows(ctx context.Context, limit int) (n int, oldest time.Duration, err error) {
	err = l.step(ctx, l.database, "pass", func() error { n, oldest = l.dirty.Count(limit); return nil })
	return n, oldest, err
}

// queue is the port's log as pkg/store/kafka keeps to it, at its worst.
type queue struct{ *node }

func (q queue) Partitions() int { return partitions }

func (q queue) Append(ctx context.Context, parts []store.Part) {
	for i := range parts {
		parts[i].First, parts[i].Err = q.append(ctx, parts[i].Partition, slices.Clone(parts[i].Records))
	}
}

func (q queue) append(ctx context.Context, partition int, rs []store.Record) (first int64, err error) {
	q.Pause("append")
	worst := q.On("produce")
	if worst && q.Chance("append", .08) {
		time.AfterFunc(q.Between("append", 0, 2*time.Second), func() {
			q.Mu.Lock()
			defer q.Mu.Unlock()
			q.land(partition, rs)
		})
		return 0, likes.Errorf(likes.ErrUncertain, "the append was not answered")
	}
	q.Mu.Lock()
	err = q.reachLeader(partition)
	if err == nil && ctx.Err() != nil {
		err = likes.Errorf(likes.ErrUnavailable, "%w", ctx.Err())
	}
	if err == nil {
		first = q.land(partition, rs)
	}
	q.Mu.Unlock()
	if err != nil {
		return 0, err
	}
	if worst && q.Chance("append", .1) { // the client library's own retry
		q.Mu.Lock()
		q.land(partition, rs)
		q.Mu.Unlock()
	}
	q.Pause("append")
	if q.Dead.Load() || worst && q.Chance("append", .1) {
		return 0, likes.Errorf(likes.ErrUncertain, "the answer was lost")
	}
	return first, nil
}

func (q queue) reach() error {
	if now := time.Now(); q.Dead.Load() || now.Before(q.noLog) || now.Before(q.quiet) {
		return simtest.Down("the log")
	}
	return nil
}

// land is the instant of an append.
func (q queue) land(partition int, rs []store.Record) int64 {
	first := int64(len(q.logs[partition]))
	for i, r := range rs {
		if r.Offset = first + int64(i); r.Time.IsZero() { // of a record that no instance has written
			r.Time = time.Now()
		}
		r.Key, r.Value = slices.Clone(r.Key), slices.Clone(r.Value)
		q.logs[partition] = append(q.logs[partition], r)
		q.Say("%s log %d@%d: %s", q.Name, partition, r.Offset, r.Value)
	}
	return first
}

func (q queue) Read(_ context.Context, partition int, from int64) (store.LogReader, error) {
	q.Pause("fetch")
	q.Mu.Lock()
	defer q.Mu.Unlock()
	if err := q.reachLeader(partition); err != nil {
		return nil, err
	}
	if err := q.bounds(partition, from); err != nil {
		return nil, err
	}
	return &queueReader{q, partition, from}, nil
}

// bounds returns the error of an offset that the log does not have.
func (q queue) bounds(partition int, from int64) error {
	b := store.LogBounds{First: q.first[partition], End: int64(len(q.logs[partition]))}
	if from < b.First || from > b.End {
		return &store.OutOfLogError{Partition: partition, From: from, LogBounds: b}
	}
	return nil
}

func (q queue) Bounds(context.Context) ([]store.LogBounds, error) {
	q.Called("bounds")
	q.Pause("bounds")
	q.Mu.Lock()
	defer q.Mu.Unlock()
	if err := q.reach(); err != nil {
		return nil, err
	}
	all := make([]store.LogBounds, partitions)
	for p := range all {
		all[p] = store.LogBounds{First: q.first[p], End: int64(len(q.logs[p]))}
	}
	return all, nil
}

type queueReader struct {
	queue
	partition int
	next      int64
}

// Next looks every 5 ms, which is when somebody else would have been woken.
func (r *queueReader) Next(ctx context.Context) (rs []store.Record, end int64, err error) {
	r.Called("fetch")
	for range 20 {
		r.Pause("fetch")
		r.Mu.Lock()
		if err = r.reachLeader(r.partition); err == nil {
			err = r.bounds(r.partition, r.next)
		}
		if err == nil {
			rs, end = r.logs[r.partition][r.next:], int64(len(r.logs[r.partition]))
		}
		r.Mu.Unlock()
		if err != nil || ctx.Err() != nil {
			return nil, 0, errors.Join(err, ctx.Err())
		}
		if len(rs) > 0 {
			rs = slices.Clone(rs[:min(len(rs), 1+r.fetchMore+int(r.Between("fetch", 0, 4)))])
			r.next += int64(len(rs))
			return rs, end, nil
		}
		<-time.After(3 * time.Millisecond)
	}
	return nil, end, nil
}

func (r *queueReader) Close() error { return nil }

// letters is the log of dead letters.
type letters struct{ queue }

func (l letters) Partitions() int { return 1 }

func (l letters) Append(_ context.Context, parts []store.Part) {
	l.Pause("append")
	l.Mu.Lock()
	defer l.Mu.Unlock()
	for i := range parts {
		if parts[i].Err = l.reach(); parts[i].Err == nil && l.noLetters {
			parts[i].Err = simtest.Down("the log of dead letters")
		}
		if l.slow != nil && len(*l.slow) == 0 { // it is sent later than anybody waits
			*l.slow, parts[i].Err = parts[i].Records, likes.Errorf(likes.ErrUncertain, "no answer")
		}
		if parts[i].Err == nil {
			parts[i].First = int64(len(l.dead))
			l.dead = append(l.dead, parts[i].Records...)
		}
	}
}

// heartbeats holds the heartbeats in the cache.
type heartbeats struct{ *node }

func (c heartbeats) Heartbeat(_ context.Context, bs []store.Heartbeat) error {
	bs = slices.Clone(bs)
	return c.Ask("beat", func(q *simtest.Master) {
		for _, b := range bs {
			c.judgeHeartbeat(q, b)
			if c.broken == oneSetRun {
				b.SetRun = min(b.SetRun, 1)
				b.Checkpoint = store.Checkpoint{}
			}
			at := [2]int{b.Database, b.Partition}
			if b.Partial {
				at[1] = -1 - b.Partition // a field of its own
			}
			if q.Heartbeats[at].At.Before(b.At) {
				b.Checkpoint = cmp.Or(b.Checkpoint, q.Heartbeats[at].Checkpoint)
				q.Heartbeats[at] = b
			}
		}
	})
}

func (c heartbeats) Heartbeats(context.Context) (all []store.Heartbeat, err error) {
	err = c.Ask("get", func(q *simtest.Master) {
		for _, b := range q.Heartbeats {
			if b.Database > 0 || time.Now().After(c.slowHeartbeats) {
				all = append(all, b)
			}
		}
		all = c.asRead(all)
	})
	return all, err
}
