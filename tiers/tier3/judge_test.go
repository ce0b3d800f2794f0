package tier3_test

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/support/simtest"
)

// bound is how old the cache may be.
const bound = 2 * time.Second

// judgeHeartbeat checks a heartbeat: no trusted cache entry may have been outdated before its time.
func (k *node) judgeHeartbeat(q *simtest.Master, b store.Heartbeat) {
	if b.At.After(time.Now()) {
		k.Wrong("a beat is ahead of the time")
	}
	db := k.dbs[b.Database]
	if b.Epoch > db.epoch {
		k.Wrong("a beat has an epoch that never was")
	}
	if k.split != nil || b.Partial { // no one heartbeat vouches for an entry; reads are judged instead
		return
	}
	for key, x := range q.Entries {
		if k.slots.Database(key.Item) != b.Database || x.Value == nil || x.ID != q.ID || x.Value.Epoch < b.Epoch {
			continue
		}
		if b.Partition != partitions && shard.Partition(key.Item, partitions) != b.Partition {
			continue
		}
		h := db.truth[store.Key{Counter: key.Counter, Item: key.Item}]
		if !slices.ContainsFunc(simtest.Within(h, b.At, time.Now()), func(v store.CacheValue) bool { return v.N == x.Value.N }) {
			// The other kind of beat may be the one that is missing.
			other := partitions
			if b.Partition == partitions {
				other = shard.Partition(key.Item, partitions)
			}
			if o := q.Heartbeats[[2]int{b.Database, other}]; !o.At.Before(b.At) {
				k.Wrong("a beat is not true")
			}
		}
	}
}

// atRest judges what is left when everything has ended.
func (r *run) atRest() {
	r.Mu.Lock()
	defer r.Mu.Unlock()
	truth, events := r.logged()
	for _, item := range r.items {
		db := r.dbs[r.slots.Database(item)]
		n := int64(0)
		for e, reg := range truth {
			if e.Item != item {
				continue
			}
			n += simtest.Bit(reg.Liked)
			if got := db.edges[e]; got.Liked != reg.Liked || got.Clock != reg.Clock {
				r.Wrong("an edge is not the newest of the log")
			}
		}
		if got := db.counts[store.Key{Counter: likes.Likes, Item: item}]; got != n {
			r.Wrong("the stored count does not equal the edges")
		}
		if got := db.counts[store.Key{Counter: likes.Views, Item: item}]; got != events[item] {
			r.Wrong("a tally does not equal its events")
		}
	}
	for _, db := range r.dbs {
		for e := range db.edges {
			if _, ok := truth[e]; !ok {
				r.Wrong("an edge is nowhere in the log")
			}
		}
		if len(db.dirty.Rows) > 0 {
			r.Wrong("dirty rows are left")
		}
		for p := range partitions {
			if db.shares[p].Next != int64(len(r.logs[p])) && r.layout().Holds(&r.slots, db.n, p) {
				r.Wrong("the log is not applied to its end")
			}
		}
	}
	for key, x := range r.Redis.Entries {
		db := r.dbs[r.slots.Database(key.Item)]
		if x.Value == nil || x.ID != r.Redis.ID || x.Value.Epoch != db.epoch || !x.Until.IsZero() && time.Now().After(x.Until) {
			continue
		}
		if !db.cachedRight(store.Key{Counter: key.Counter, Item: key.Item}, *x.Value) {
			r.Wrong("a cached count is wrong at rest")
		}
	}
	for n := range r.spool {
		if r.spool[n].Len() > 0 {
			r.Wrong("operations are left in a spool")
		}
	}
	r.acknowledged(truth)
	r.judgeLastClicks()
	r.splitAtRest(truth)
}

// answersAtRest wants the truth of every instance.
func (r *run) answersAtRest(ctx context.Context) {
	at := func(item likes.Item) *database { return r.dbs[r.slots.Database(item)] }
	for _, k := range r.apis {
		if _, sure := k.clock.Bound(); sure {
			for _, item := range r.items {
				if c := k.service.Counts(ctx, likes.Likes, []likes.Item{item}, nil)[0]; c.Source == likes.FromStale {
					r.Wrong("a count says that it is stale at rest")
				}
			}
		}
		r.AnswersAtRest(ctx, k.service, r.items, r.users,
			func(k store.Key) int64 { return at(k.Item).counts[k] }, func(e likes.Edge) bool { return at(e.Item).edges[e].Liked })
	}
}

// logged computes the expected state from the log and the imports.
func (r *run) logged() (map[likes.Edge]likes.Register, map[likes.Item]int64) {
	truth, events, known := map[likes.Edge]likes.Register{}, map[likes.Item]int64{}, map[likes.EventID]bool{}
	apply := func(m likes.Mutation) {
		if m.Op == likes.Add {
			if !known[m.Event] {
				known[m.Event] = true
				events[m.Edge.Item]++
			}
			return
		}
		truth[m.Edge], _ = truth[m.Edge].Replay(m.Op == likes.Set, m.Fixed, m.Fixed.Time())
	}
	for _, log := range r.logs {
		for _, rec := range log {
			apply(parse(rec))
		}
	}
	for _, m := range r.imported {
		apply(m)
	}
	return truth, events
}

// acknowledged checks that each edge has the state of an operation that no later acknowledged one overrides.
func (r *run) acknowledged(truth map[likes.Edge]likes.Register) {
	for _, item := range r.items {
		for _, u := range r.users {
			e := likes.Edge{Counter: likes.Likes, Item: item, User: u}
			if !r.Ops.Explained(e, truth[e].Liked) {
				r.Wrong("an acknowledged operation is lost")
			}
		}
	}
}

// judgeCount accepts a recently true count, or the count at some offset plus the caller's operation.
func (r *run) judgeCount(k *instance, key store.Key, c likes.Count, tok *simtest.Op, t0 time.Time) {
	if c.Err != nil {
		return
	}
	r.Mu.Lock()
	defer r.Mu.Unlock()
	db := r.dbs[r.slots.Database(key.Item)]
	r.Say("%s counts item %d: %d @ %d of epoch %d from the %v, token %v", k.Name, key.Item.ID, c.N, c.Version.N, c.Version.Epoch, c.Source, tok != nil)
	v := store.CacheValue{Epoch: c.Version.Epoch, Version: c.Version.N, N: c.N}
	if r.On("rollback") { // even a negative count is possible, which the API refuses
		return
	}
	if c.N < 0 || c.N > r.possible(key) {
		r.Wrong("a count that is impossible")
	}
	r.judgeAge(key, c, tok, t0)
	if c.Source == likes.FromStale { // it says that it may be older
		return
	}
	// Shards are read one by one, so with unlikes their sum may be one that never was.
	summed := r.split != nil && store.Sharded(v.Version)
	if tok == nil {
		if (r.only || !summed) && !slices.ContainsFunc(simtest.Within(db.truth[key], t0.Add(-bound-r.near), time.Now()), func(x store.CacheValue) bool { return x.N == v.N }) {
			r.Say("%s read %+v of item %d since %v", k.Name, c, key.Item.ID, t0.Sub(r.Begun))
			r.Wrong("a count that was not the truth lately")
		}
		if len(r.imported) == 0 && !summed && !atOffset(db.truth[key], v) {
			r.Wrong("a count is wrong at its offset")
		}
		// A change that bypassed the log keeps the previous offset, so versions cannot order it.
		if last := k.last[key]; r.only && len(r.imported) == 0 && !last.At.After(t0) && v.N < last.N {
			r.Wrong("a count fell on one instance")
		}
	} else {
		r.judgeOwn(db, key, v, tok, "a token's count")
		v.N = 0 // a served count may never exist in the database
		for _, s := range db.truth[key] {
			if s.Epoch == v.Epoch && s.Version <= v.Version {
				v.N = s.N
			}
		}
	}
	if last := k.last[key]; v.N >= last.N {
		k.last[key] = simtest.State{At: time.Now(), CacheValue: v}
	}
}

// staleness is the contract's bound.
const staleness = 3 * time.Second

// judgeAge checks a count's reported age. The count must include everything acknowledged before that time, must not be
// dated in the future, and must be marked stale if it is too old.
func (r *run) judgeAge(key store.Key, c likes.Count, tok *simtest.Op, t0 time.Time) {
	r.Say("which is as of %v before, %v", t0.Sub(c.AsOf), c.Source)
	if c.AsOf.After(time.Now()) {
		r.Wrong("a count is as of an instant that has not come")
	}
	if c.Source != likes.FromStale && t0.Sub(c.AsOf) > staleness {
		r.Wrong("a count is older than the contract says, and does not say so")
	}
	if len(r.imported) > 0 || tok != nil && !r.only {
		return
	}
	if r.split != nil {
		r.judgeStripedAge(key, c)
		return
	}
	// Compute the counter after each record, from the offset that includes all of these.
	log := r.logs[shard.Partition(key.Item, partitions)]
	from, known := r.acknowledgedBefore(log, key, c.AsOf), counted{edges: map[likes.Edge]likes.Register{}, events: map[likes.EventID]bool{}}
	for i, rec := range log {
		if i >= from && (known.n == c.N || tok != nil && known.n <= c.N) {
			return
		}
		if m := parse(rec); m.Edge.Item == key.Item && m.Edge.Counter == key.Counter {
			known.add(m)
		}
	}
	if known.n != c.N && (tok == nil || known.n > c.N) {
		r.Say("as of %v it includes at least the log up to %d", c.AsOf.Sub(r.Begun), from)
		r.Wrong("a count misses what was acknowledged before the instant that it is as of")
	}
}

// acknowledgedBefore returns how many records of a log hold the operations on a counter
// that were acknowledged before an instant, but for those that were in a spool then.
func (r *run) acknowledgedBefore(log []store.Record, key store.Key, at time.Time) (end int) {
	first := map[likes.Mutation]int{}
	same := func(m likes.Mutation) likes.Mutation {
		return likes.Mutation{Op: m.Op, Edge: m.Edge, Fixed: m.Fixed, Event: m.Event}
	}
	for i, rec := range log {
		m := same(parse(rec))
		if _, ok := first[m]; !ok {
			first[m] = i
		}
	}
	r.Judge.Lock()
	defer r.Judge.Unlock()
	for _, o := range r.Ops {
		if !o.Acked || !o.End.Before(at) || o.Edge.Item != key.Item || o.Edge.Counter != key.Counter || len(o.Version.Mark) < 2 {
			continue
		}
		m := same(o.Mutation)
		m.Fixed = o.Version.Clock
		if i, ok := first[m]; ok {
			end = max(end, i+1)
		}
	}
	return end
}

// counted is a counter as a log makes it.
type counted struct {
	edges  map[likes.Edge]likes.Register
	events map[likes.EventID]bool
	n      int64
}

func (c *counted) add(m likes.Mutation) {
	if m.Op == likes.Add {
		c.n += simtest.Bit(!c.events[m.Event])
		c.events[m.Event] = true
		return
	}
	was := c.edges[m.Edge]
	c.edges[m.Edge], _ = was.Replay(m.Op == likes.Set, m.Fixed, m.Fixed.Time())
	c.n += simtest.Bit(c.edges[m.Edge].Liked) - simtest.Bit(was.Liked)
}

// judgeOwn checks, in runs without unlikes, that a count read with a token includes that operation and everything up
// to its offset.
func (r *run) judgeOwn(db *database, key store.Key, v store.CacheValue, tok *simtest.Op, what string) {
	if !r.only || len(r.imported) > 0 || tok.Op != likes.Set || r.On("rollback") {
		return
	}
	at := time.Time{}
	for _, s := range db.truth[key] {
		if s.Version <= v.Version {
			at = s.At
		}
	}
	n := int64(0)
	for e, h := range db.states {
		if e.Item == key.Item && (!h[0].At.After(at) || e == tok.Edge) {
			n++
		}
	}
	if _, ok := db.states[tok.Edge]; !ok {
		n++
	}
	if v.N < n {
		r.Wrong(what + " misses its operation")
	}
}

// possible returns the greatest count that there can be.
func (r *run) possible(key store.Key) (n int64) {
	r.Judge.Lock()
	defer r.Judge.Unlock()
	users := map[likes.UserID]bool{}
	for _, o := range r.Ops {
		if o.Edge.Item == key.Item && o.Edge.Counter == key.Counter && o.Op == likes.Set {
			users[o.Edge.User] = true
		}
		if o.Edge.Item == key.Item && o.Edge.Counter == key.Counter && o.Op == likes.Add {
			n++
		}
	}
	for _, m := range r.imported {
		n += simtest.Bit(m.Edge.Item == key.Item)
	}
	return n + int64(len(users))
}

// judgeHas checks that a membership comes from some operation, and is no older than the token or the database's recent
// state.
func (r *run) judgeHas(e likes.Edge, m likes.Membership, tok *simtest.Op, t0 time.Time) {
	if m.Err != nil {
		return
	}
	r.Mu.Lock()
	defer r.Mu.Unlock()
	if tok != nil && m.Clock < tok.Version.Clock {
		r.Wrong("a membership older than its token")
	}
	h := r.dbs[r.slots.Database(e.Item)].states[e]
	if then := simtest.Within(h, t0.Add(-bound-r.near), t0)[0]; !m.Stale && int64(m.Clock) < then.Version {
		r.Wrong("a membership that was not the truth lately")
	}
	for _, log := range r.logs {
		for _, rec := range log[:r.acknowledgedBefore(log, store.KeyOf(e), t0.Add(-staleness))] {
			if op := parse(rec); op.Edge == e && op.Fixed > m.Clock && !m.Stale {
				r.Say("%+v reads as %+v since %v, but the log has the clock %d", e, m, t0.Sub(r.Begun), op.Fixed)
				r.Wrong("a membership misses what was acknowledged, and does not say so")
			}
		}
	}
	if m.Clock == 0 {
		return
	}
	for _, x := range r.sent(e) {
		if x.Fixed == m.Clock {
			if (x.Op == likes.Set) != m.Liked {
				r.Wrong("a membership is not what its operation asked for")
			}
			return
		}
	}
	if !r.On("produce") {
		r.Wrong("a membership shows an operation that is nowhere")
	}
}

// sent returns an edge's operations in the log and the spools.
func (r *run) sent(e likes.Edge) (all []likes.Mutation) {
	for _, rec := range r.logs[r.layout().Partition(e)] {
		if m := parse(rec); m.Edge == e {
			all = append(all, m)
		}
	}
	for n := range r.spool {
		for _, m := range r.spool[n].All() {
			if m.Edge == e {
				all = append(all, m)
			}
		}
	}
	return all
}

// atOffset reports whether a count matches the log up to its offset.
func atOffset(h []simtest.State, v store.CacheValue) bool {
	ok := v.N == 0
	for _, s := range h {
		if s.Epoch == v.Epoch && s.Version <= v.Version {
			ok = s.N == v.N
		}
	}
	return ok
}
