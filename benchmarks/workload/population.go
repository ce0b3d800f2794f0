package workload

import "math/rand/v2"

// Population holds the numbers of users and items. Both are numbered from 1.
type Population struct{ Users, Items int64 }

// picker chooses random items and users for one connection.
type picker struct {
	r     *rand.Rand
	mix   Mix
	of    Population
	hot   int64 // number of popular items, which have the lowest ids
	every int64 // an unpopular item gets likes only if its number is a multiple of this
	// arrivals is used if the mix adds items.
	arrivals *Arrivals
}

func newPicker(mix Mix, of Population, arrivals *Arrivals, r *rand.Rand) picker {
	return picker{
		r: r, mix: mix, of: of, arrivals: arrivals,
		hot:   max(1, int64(float64(of.Items)*mix.HotItems)),
		every: max(1, int64(1/mix.Liked)),
	}
}

func (p *picker) user() int64 { return 1 + p.r.Int64N(p.of.Users) }

// item draws an item to be read.
func (p *picker) item() int64 {
	if p.mix.AddsItems() {
		return p.arrivals.Ranked(Zipf(p.r, p.of.Items))
	}
	if p.mix.Hot > 0 && (p.hot >= p.of.Items || p.r.Float64() < p.mix.Hot) {
		return 1 + p.r.Int64N(p.hot)
	}
	if p.mix.Hot == 0 {
		return 1 + p.r.Int64N(p.of.Items)
	}
	return p.hot + 1 + p.r.Int64N(p.of.Items-p.hot)
}

// liked chooses a random item to like. It can return any popular item, but only a fixed fraction (Mix.Liked) of the
// others.
func (p *picker) liked() int64 {
	item := p.item()
	if p.mix.AddsItems() || p.mix.Hot > 0 && item <= p.hot {
		return item
	}
	return max(1, item-item%p.every)
}

// edge is one user liking one item.
type edge struct{ user, item int64 }

// maxRecent is the number of recent likes that a connection keeps, to repeat or undo them.
const maxRecent = 4096

// recent holds the latest likes that a connection has sent.
type recent struct {
	edges []edge
	next  int
}

func (m *recent) add(e edge) {
	if len(m.edges) < maxRecent {
		m.edges = append(m.edges, e)
		return
	}
	m.edges[m.next] = e
	m.next = (m.next + 1) % maxRecent
}

// take removes and returns a random like.
func (m *recent) take(r *rand.Rand) (edge, bool) {
	if len(m.edges) == 0 {
		return edge{}, false
	}
	i := r.IntN(len(m.edges))
	e, last := m.edges[i], len(m.edges)-1
	m.edges[i] = m.edges[last]
	m.edges = m.edges[:last]
	m.next = 0
	return e, true
}

// any returns a random like without removing it.
func (m *recent) any(r *rand.Rand) (edge, bool) {
	if len(m.edges) == 0 {
		return edge{}, false
	}
	return m.edges[r.IntN(len(m.edges))], true
}
