package tier2_test

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
)

// bound is Redis's maximum staleness. The contract's bound adds the in-process cache TTL.
const bound = 2 * time.Second

// write starts a write and judges its end.
func (r *run) write(ctx context.Context, k *instance, m likes.Mutation) {
	o := r.Begin(m)
	r.calls.Go(func() {
		res := k.service.Apply(ctx, []likes.Mutation{m})[0]
		if res.Err != nil && r.harmless() {
			r.Wrong("a write failed: " + res.Err.Error())
		}
		r.End(o, res.Err == nil && !k.Dead.Load(), res)
	})
}

// harmless reports whether the faults must be invisible to clients.
func (r *run) harmless() bool {
	return slices.Contains([]faults{"none", "cut", "evict", "flush", "failover", "split"}, r.Faults)
}

// read starts a read of the count or the state of an edge, half of the time with the
// token of an acknowledged operation, and judges the answer.
func (r *run) read(ctx context.Context, k *instance, e likes.Edge, has bool) {
	token := r.Token(r.rng, has)
	var seen []likes.Version
	if token != nil {
		e, seen = token.Edge, []likes.Version{token.Version}
	}
	r.calls.Go(func() {
		t0 := time.Now()
		if has {
			m := k.service.Has(ctx, e.Counter, e.User, []likes.Item{e.Item}, seen)[0]
			r.judgeHas(k, e, m, token, t0)
			return
		}
		c := k.service.Counts(ctx, e.Counter, []likes.Item{e.Item}, seen)[0]
		r.judgeCount(k, e, c, token, t0)
	})
}

func (r *run) readError(k *instance, err error) {
	if r.harmless() && !k.Dead.Load() {
		r.Wrong("a read failed: " + err.Error())
	}
}

func (r *run) judgeCount(k *instance, e likes.Edge, c likes.Count, token *simtest.Op, t0 time.Time) {
	if c.Err != nil {
		r.readError(k, c.Err)
		return
	}
	r.Mu.Lock()
	defer r.Mu.Unlock()
	got := store.CacheValue{Epoch: c.Version.Epoch, Version: c.Version.N, N: c.N}
	since := t0.Add(-bound - r.near)
	if c.Source == likes.FromStale {
		since = time.Time{}
	}
	ok := slices.ContainsFunc(simtest.Within(r.truth[store.Key{Counter: e.Counter, Item: e.Item}], since, time.Now()), func(v store.CacheValue) bool {
		return v == got || v.Version == 0 && got.Version == 0 && v.N == got.N
	})
	if !ok {
		r.Wrong("a count that was not the truth lately")
	}
	r.noteAge(r.truth[store.Key{Counter: e.Counter, Item: e.Item}], got, t0, c.Source)
	if token == nil || r.lost {
		return
	}
	if token.Outcome == likes.Accepted {
		if token.Op != likes.Add && r.edges[e].Clock < token.Version.Clock {
			r.Wrong("a count without the accepted operation of its token")
		}
		return
	}
	if c.Version.N < token.Count.Version.N {
		r.Wrong("a count older than its token")
	}
}

// noteAge records how long a returned count had been out of date.
func (r *run) noteAge(h []simtest.State, got store.CacheValue, t0 time.Time, source likes.Source) {
	if source == likes.FromStale {
		return
	}
	for i := len(h) - 1; i >= 0; i-- {
		if h[i].CacheValue == got {
			if i+1 < len(h) {
				r.oldest = max(r.oldest, t0.Sub(h[i+1].At))
			}
			return
		}
	}
}

func (r *run) judgeHas(k *instance, e likes.Edge, m likes.Membership, token *simtest.Op, t0 time.Time) {
	if m.Err != nil {
		r.readError(k, m.Err)
		return
	}
	r.Mu.Lock()
	defer r.Mu.Unlock()
	since := t0.Add(-bound - r.near)
	if m.Stale {
		since = time.Time{}
	}
	lately := slices.ContainsFunc(simtest.Within(r.states[e], since, time.Now()), func(v store.CacheValue) bool { return v.N == simtest.Bit(m.Liked) })
	if !lately && (!m.Stale || !r.spooled(e, m)) {
		r.Wrong("a membership that was not the truth lately")
	}
	if token != nil && !r.lost && m.Clock < token.Version.Clock {
		r.Wrong("a membership older than its token")
	}
}

// spooled reports whether a spooled operation could explain a stale membership.
func (r *run) spooled(e likes.Edge, m likes.Membership) bool {
	r.Judge.Lock()
	defer r.Judge.Unlock()
	return slices.ContainsFunc(r.Ops, func(o *simtest.Op) bool { return o.Edge == e && (o.Op == likes.Set) == m.Liked })
}

// atRest judges what is left when everything has ended.
func (r *run) atRest(ctx context.Context) {
	r.Mu.Lock()
	for _, item := range r.items {
		key := store.Key{Counter: likes.Likes, Item: item}
		n := int64(0)
		for e, reg := range r.edges {
			if e.Item == item {
				n += simtest.Bit(reg.Liked)
			}
		}
		if r.counts[key].N != n {
			r.Wrong("the stored count does not equal the edges")
		}
	}
	for key := range r.Redis.Entries {
		x := r.At(r.Redis, r.Redis.Entries, key)
		if x.Value == nil || key.User != 0 && len(x.Leases) > 0 || x.Value.Epoch != r.epoch {
			continue
		}
		switch want := r.hold(key); {
		case x.Value.N == want.N:
		case key.User == 0:
			r.Wrong("a cached count is wrong at rest")
		default:
			r.Wrong("a cached edge is wrong at rest")
		}
	}
	if len(r.dirty.Rows) > 0 {
		r.Wrong("dirty rows are left")
	}
	for n := range r.spool {
		if r.spool[n].Len() > 0 {
			r.Wrong("operations are left in the spool")
		}
	}
	if !r.lost {
		r.acknowledged()
	}
	r.judgeLastClicks()
	r.Mu.Unlock()
	for _, k := range r.nodes {
		r.AnswersAtRest(ctx, k.service, r.items, r.users,
			func(k store.Key) int64 { return r.counts[k].N }, func(e likes.Edge) bool { return r.edges[e].Liked })
	}
}

// acknowledged checks that each edge has the state of an operation that no later acknowledged one overrides, and that
// every acknowledged event is counted.
func (r *run) acknowledged() {
	events := map[likes.Item]int64{}
	for _, o := range r.Ops {
		if o.Op == likes.Add {
			if o.Acked && !r.events[o.Event] {
				r.Wrong("an acknowledged event is lost")
			}
			events[o.Edge.Item] += simtest.Bit(r.events[o.Event])
		}
	}
	for _, item := range r.items {
		if r.counts[store.Key{Counter: likes.Views, Item: item}].N != events[item] {
			r.Wrong("a tally does not equal its events")
		}
		for _, u := range r.users {
			e := likes.Edge{Counter: likes.Likes, Item: item, User: u}
			if !r.Ops.Explained(e, r.edges[e].Liked) {
				r.Wrong("an acknowledged operation is lost")
			}
		}
	}
}
