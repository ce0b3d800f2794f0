package main

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/client"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/memory"
)

type edge struct{ user, item, counter string }

func (e edge) rival() edge {
	e.counter = map[string]string{"up": "down", "down": "up"}[e.counter]
	return e
}

var walkCounters = map[string]likes.Counter{
	"likes": likes.Likes, "saves": likes.Saves, "up": likes.ConfiguredCounter(10, false), "down": likes.ConfiguredCounter(11, false),
}

// model is the state that the manual promises. The reference model has the edges, counts and
// erasures. Groups and merged items are stated here, without the service's code for them.
type model struct {
	t         *testing.T
	reference *memory.Service
	names     client.Table
	now       int64
	touched   map[edge]bool
	merged    map[string]string // items
	heirs     map[string]string // merged users
	private   map[string]bool
	tallies   int            // configured so far
	totals    map[edge]int64 // starting totals, by item and counter
}

func newModel(t *testing.T) *model {
	return &model{t: t, reference: memory.New(), now: 1.7e9, touched: map[edge]bool{}, merged: map[string]string{}, heirs: map[string]string{}, private: map[string]bool{}}
}

func (m *model) item(name string) likes.Item { return likes.Item{Type: 1, ID: m.names.Item(name)} }

// since returns the second at which an edge was set, or 0.
func (m *model) since(e edge) int64 {
	if has := m.reference.Has(m.t.Context(), walkCounters[e.counter], m.names.User(e.user), []likes.Item{m.item(e.item)}, nil)[0]; has.Liked {
		return has.LikedAt.Unix()
	}
	return 0
}

// put sets an edge at the given second, or clears it for 0. For a counter without a rival, setting the rival does
// nothing.
func (m *model) put(e edge, since int64) {
	if e.counter == "" || m.gone(e.user) {
		return
	}
	m.touched[e] = true
	stored := likes.Edge{Counter: walkCounters[e.counter], Item: m.item(e.item), User: m.names.User(e.user)}
	if m.apply(likes.Mutation{Op: likes.Clear, Edge: stored}); since > 0 {
		m.apply(likes.Mutation{Op: likes.Set, Edge: stored, LikedAt: time.Unix(since, 0)})
	}
}

func (m *model) apply(mutation likes.Mutation) {
	require.NoError(m.t, m.reference.Apply(m.t.Context(), []likes.Mutation{mutation})[0].Err)
}

// moved returns the edge on the item that has its item's likes.
func (m *model) moved(e edge) edge {
	for m.merged[e.item] != "" {
		e.item = m.merged[e.item]
	}
	return e
}

// heirOf returns the user who gets a user's imported rows.
func (m *model) heirOf(user string) string {
	for m.heirs[user] != "" {
		user = m.heirs[user]
	}
	return user
}

func (m *model) write(e edge, liked bool) {
	e = m.moved(e)
	m.put(e, 0)
	if m.now++; liked {
		m.put(e, m.now)
		m.put(e.rival(), 0)
	}
}

func (m *model) view(item string) {
	m.apply(likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: m.item(item)}, Event: likes.NewEventID(time.Now())})
}

// keepLatestVotes clears the earlier of two opposite votes.
func (m *model) keepLatestVotes() {
	for e := range m.touched {
		if m.since(e) < m.since(e.rival()) {
			m.put(e, 0)
		}
	}
}

// unite sets an edge that may be set already. Of two equal reactions it keeps the earlier, and of two equal votes the later.
func (m *model) unite(e edge, since int64) {
	if had := cmp.Or(m.since(e), since); e.rival().counter == "" {
		m.put(e, min(since, had))
	} else {
		m.put(e, max(since, had))
	}
}

func (m *model) mergeItems(from, into string) {
	for e := range m.touched {
		if since, to := m.since(e), (edge{e.user, into, e.counter}); e.item == from && since > 0 {
			m.unite(to, since)
			m.put(e, 0)
		}
	}
	m.keepLatestVotes()
	for range m.count(likes.Views, from) {
		m.view(into)
	}
	m.merged[from] = into
}

func (m *model) mergeUsers(from, into string) {
	for e := range m.touched {
		if since := m.since(e); e.user == from && since > 0 {
			m.unite(edge{into, e.item, e.counter}, since)
			m.put(e, 0)
		}
	}
	m.heirs[from] = into
	m.eraseInto(from, m.names.User(into))
	m.keepLatestVotes()
}

func (m *model) erase(user string) { m.eraseInto(user, 0) }

func (m *model) eraseInto(user string, into likes.UserID) {
	require.NoError(m.t, m.reference.BeginErase(m.t.Context(), []likes.UserID{m.names.User(user)}, into))
	done, err := m.reference.StepErase(m.t.Context(), m.names.User(user), store.MaxErase)
	require.NoError(m.t, err)
	require.NotZero(m.t, done.Finished)
}

func (m *model) gone(user string) bool {
	_, erased, _ := m.reference.Erasure(m.t.Context(), m.names.User(user))
	return erased
}

// refusal returns the error code of a user's write, or "".
func (m *model) refusal(e edge) string {
	switch {
	case m.merged[e.item] != "" || m.private[e.item]:
		return "not_found"
	case m.gone(e.user):
		return "erased"
	default:
		return ""
	}
}

func (m *model) edges() []string {
	all := make([]string, 0, len(m.touched))
	for e := range m.touched {
		if m.since(e) > 0 {
			all = append(all, fmt.Sprint(e))
		}
	}
	slices.Sort(all)
	return all
}

func (m *model) count(c likes.Counter, item string) int64 {
	return m.reference.Counts(m.t.Context(), c, []likes.Item{m.item(item)}, nil)[0].N
}

const countsFormat = `{"likes":%d,"views":%d,"saves":%d,"up":%d,"down":%d,"vote":%d,"loved":%d}`

// counts returns an item's counts as the API writes them.
func (m *model) counts(item string) string {
	n := func(counter string) int64 { return m.count(walkCounters[counter], item) }
	return fmt.Sprintf(countsFormat,
		n("likes"), m.count(likes.Views, item), n("saves"), n("up"), n("down"), n("up")-n("down"), n("likes")+3*n("saves"))
}
