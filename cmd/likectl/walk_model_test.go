package main

import (
	"fmt"
	"maps"
	"slices"
)

type edge struct{ user, item, counter string }

func (e edge) rival() edge {
	e.counter = map[string]string{"up": "down", "down": "up"}[e.counter]
	return e
}

// model is the state that the manual promises. It shares no code with the service.
type model struct {
	now     int
	since   map[edge]int // of the liked edges
	views   map[string]int
	merged  map[string]string // items
	gone    map[string]bool   // users
	private map[string]bool
}

func newModel() *model {
	return &model{since: map[edge]int{}, views: map[string]int{}, merged: map[string]string{}, gone: map[string]bool{}, private: map[string]bool{}}
}

func (m *model) write(e edge, liked bool) {
	for m.merged[e.item] != "" {
		e.item = m.merged[e.item]
	}
	delete(m.since, e)
	if m.now++; liked && !m.gone[e.user] {
		m.since[e] = m.now
		delete(m.since, e.rival())
	}
}

// move keeps the earlier of two equal reactions, and the later of two opposite ones.
func (m *model) move(from, to edge) {
	since := m.since[from]
	delete(m.since, from)
	if had, both := m.since[to]; both {
		m.since[to] = min(had, since)
	} else if since > m.since[to.rival()] {
		m.since[to] = since
		delete(m.since, to.rival())
	}
}

func (m *model) mergeItems(from, into string) {
	for e := range m.since {
		if e.item == from {
			m.move(e, edge{e.user, into, e.counter})
		}
	}
	m.views[into] += m.views[from]
	m.merged[from] = into
}

func (m *model) mergeUsers(from, into string) {
	for e := range m.since {
		if e.user == from {
			m.move(e, edge{into, e.item, e.counter})
		}
	}
	m.gone[from] = true
}

func (m *model) erase(user string) {
	maps.DeleteFunc(m.since, func(e edge, _ int) bool { return e.user == user })
	m.gone[user] = true
}

// refusal returns the error code of a user's write, or "".
func (m *model) refusal(e edge) string {
	switch {
	case m.merged[e.item] != "" || m.private[e.item]:
		return "not_found"
	case m.gone[e.user]:
		return "erased"
	default:
		return ""
	}
}

func (m *model) edges() []string {
	all := make([]string, 0, len(m.since))
	for e := range m.since {
		all = append(all, fmt.Sprint(e))
	}
	slices.Sort(all)
	return all
}

// counts returns an item's counts as the API writes them.
func (m *model) counts(item string) string {
	n := map[string]int{}
	for e := range m.since {
		if e.item == item {
			n[e.counter]++
		}
	}
	return fmt.Sprintf(`{"likes":%d,"views":%d,"saves":%d,"up":%d,"down":%d}`, n["likes"], m.views[item], n["saves"], n["up"], n["down"])
}
