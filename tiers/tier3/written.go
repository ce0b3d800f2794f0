package tier3

import (
	"slices"
	"sync"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// written holds a call's operations in the form that write observers expect.
type written struct {
	writes []store.Write
	done   []store.Written
}

var writtens = sync.Pool{New: func() any { return new(written) }}

// PublishWritten passes acknowledged operations, except for views and shares, to the given callback. Like package writepath,
// it groups the operations by lane and sorts them by key. A counter always uses the same lane.
func PublishWritten(ms []likes.Mutation, results []likes.Result, lanes int, wrote func(lane int, writes []store.Write, done []store.Written)) {
	w := writtens.Get().(*written) //nolint:forcetypeassert // the pool holds only this type
	defer writtens.Put(w)
	if len(ms) == 1 { // fast path: most calls have one operation
		if ms[0].Op != likes.Add {
			w.add(&ms[0], &results[0])
			w.publish(shard.Lane(ms[0].Edge.Item, lanes), wrote)
		}
		return
	}
	order := make([]int, 0, len(ms))
	for i := range ms {
		if ms[i].Op != likes.Add {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return store.KeyOf(ms[a].Edge).Compare(store.KeyOf(ms[b].Edge))
	})
	for lane := range lanes {
		for _, i := range order {
			if shard.Lane(ms[i].Edge.Item, lanes) == lane {
				w.add(&ms[i], &results[i])
			}
		}
		w.publish(lane, wrote)
	}
}

func (w *written) add(m *likes.Mutation, r *likes.Result) {
	liked := r.Leaves(m.Op)
	w.writes = append(w.writes, store.Write{Edge: m.Edge, Liked: liked, Clock: r.Version.Clock, LikedAt: m.LikedAt})
	was := liked != (r.Outcome == likes.Changed) && r.Outcome != likes.Accepted && r.Err == nil
	w.done = append(w.done, store.Written{Applied: r.Err == nil, Was: was, Clock: r.Version.Clock, Count: r.Count.N, Version: r.Count.Version})
}

func (w *written) publish(lane int, wrote func(lane int, writes []store.Write, done []store.Written)) {
	if len(w.writes) > 0 {
		wrote(lane, w.writes, w.done)
		w.writes, w.done = w.writes[:0], w.done[:0]
	}
}
