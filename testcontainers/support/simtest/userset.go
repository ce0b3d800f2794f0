package simtest

import (
	"cmp"
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// UserEdges returns up to limit of a user's edges among all of a simulated database.
func UserEdges(edges map[likes.Edge]likes.Register, user likes.UserID, limit int) (found []store.SlotEdge) {
	for e, r := range edges {
		if e.User == user && len(found) < limit {
			found = append(found, store.SlotEdge{Edge: e, Register: r})
		}
	}
	return found
}

// SetEntry is a user's set or its lease, with the replication id under which it was written.
type SetEntry struct {
	data  string
	lease store.LeaseID
	id    int
	until time.Time
}

// Sets is a simulated [store.SetCache].
type Sets struct {
	*Node
	// NoLease stores a set whose lease is gone. NoConfirm reports a failed drop as done.
	NoLease, NoConfirm bool
}

func (r *Master) set(user likes.UserID) SetEntry {
	if e := r.Sets[user]; e.id == r.ID && time.Now().Before(e.until) {
		return e
	}
	return SetEntry{}
}

// GetSets implements [store.SetCache].
func (c Sets) GetSets(_ context.Context, users []likes.UserID, out []store.CachedSet) {
	for i, user := range users {
		var data string
		if out[i].Err = c.askNode("get", int64(user), func(q *Master) { data = q.set(user).data }); out[i].Err == nil {
			out[i].Data = data
		}
	}
}

// LeaseSet implements [store.SetCache].
func (c Sets) LeaseSet(_ context.Context, user likes.UserID, lease store.LeaseID) error {
	return c.askNode("mark", int64(user), func(q *Master) { q.Sets[user] = SetEntry{lease: lease, id: q.ID, until: time.Now().Add(long)} })
}

// PutSet implements [store.SetCache].
func (c Sets) PutSet(_ context.Context, user likes.UserID, lease store.LeaseID, data string) error {
	return c.askNode("put", int64(user), func(q *Master) {
		if q.set(user).lease == lease || c.NoLease {
			q.Sets[user] = SetEntry{data: data, id: q.ID, until: time.Now().Add(c.ttl())}
		}
	})
}

// DropSets implements [store.SetCache].
func (c Sets) DropSets(_ context.Context, users []likes.UserID, out []error) {
	var reached []likes.UserID
	for i, user := range users {
		out[i] = c.reachNode(int64(user))
		if out[i] == nil {
			reached = append(reached, user)
		}
	}
	err := c.change(func(q *Master) {
		for _, user := range reached {
			delete(q.Sets, user)
		}
	})
	for i := 0; i < len(out) && !c.NoConfirm; i++ {
		out[i] = cmp.Or(out[i], err)
	}
}

// change is a request that, with the fault "refuse", may fail although the cache's other nodes work.
func (c Sets) change(do func(*Master)) error {
	if c.world.On("refuse") && c.Chance("drop", .3) {
		return Down("the set's node")
	}
	return c.Ask("drop", do)
}

// NotedSets is [Sets] in which a set survives its user's writes.
type NotedSets struct{ Sets }

// TakeSets implements reactioncache.Editor.
func (c NotedSets) TakeSets(_ context.Context, users []likes.UserID, lease store.LeaseID, out []store.CachedSet) {
	for i, user := range users {
		var old SetEntry
		out[i].Err = c.askNode("mark", int64(user), func(q *Master) {
			old, q.Sets[user] = q.set(user), SetEntry{lease: lease, id: q.ID, until: time.Now().Add(long)}
		})
		if out[i].Err == nil && old.lasting() {
			out[i].Data = old.data
		}
	}
}

func (e SetEntry) lasting() bool { return e.data != "" && time.Until(e.until) > short }

// PutSets implements reactioncache.Editor.
func (c NotedSets) PutSets(ctx context.Context, users []likes.UserID, lease store.LeaseID, data []string, out []error) {
	for i, user := range users {
		out[i] = c.PutSet(ctx, user, lease, data[i])
	}
}

// NoteInSets implements reactioncache.Editor.
func (c NotedSets) NoteInSets(_ context.Context, users []likes.UserID, notes []string, out []error) {
	for i, user := range users {
		out[i] = c.reachNode(int64(user))
		if out[i] != nil {
			continue
		}
		out[i] = c.change(func(q *Master) {
			e := q.set(user)
			if delete(q.Sets, user); e.lasting() {
				e.data += notes[i]
				q.Sets[user] = e
			}
		})
	}
}
