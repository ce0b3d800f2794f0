package sqlite

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var _ store.PageReader = (*Store)(nil)

// IndexedByItem implements [store.PageReader]. The indexes that every file has are enough.
func (s *Store) IndexedByItem(context.Context) bool { return true }

// PagesInMemory tells tier 1 that ReadPages is the cheapest way to read even a single count.
func (s *Store) PagesInMemory() bool { return true }

// ReadPages implements [store.PageReader]. It answers from memory, and reads only the missing entries from the file. It
// includes every acknowledged write of this store, but can lack another program's edit for a quarter of a second.
func (s *Store) ReadPages(ctx context.Context, queries []*store.PageQuery, out []store.PageResult) error {
	const op = "read counts and reactions"
	if err := s.usable(ctx, op); err != nil {
		return err
	}
	p := newPageRead(s.memory, queries, out)
	if s.trustMemory(ctx) {
		p.recall()
	}
	if p.complete() {
		return nil
	}
	err := s.snapshot(ctx, op, func(r *conn) error {
		ctx := uninterrupted(ctx)
		if err := p.load(ctx, r); err != nil {
			return err
		}
		// The first query has fixed the snapshot. It differs from the recalled entries only in the keys written since.
		p.dropOutdated()
		return p.load(ctx, r)
	})
	if err != nil {
		return err
	}
	p.fill()
	return nil
}

// source says where a part of a page came from.
type source uint8

const (
	missing source = iota
	fromMemory
	fromFile
)

// itemPart is the counts of one item in a result.
type itemPart struct {
	item   likes.Item
	counts *[]store.PageCount
	source source
}

// userPart is the edges in one result.
type userPart struct {
	query     *store.PageQuery
	edges     *[]store.PageEdge
	reactions reactions
	source    source
	// fresh means that reactions was read from the file.
	fresh bool
}

// pageRead is the state of one call of ReadPages.
type pageRead struct {
	memory *memory
	// since is a revision that was current before the first query.
	since revision
	items []itemPart
	users []userPart
}

func newPageRead(m *memory, queries []*store.PageQuery, out []store.PageResult) pageRead {
	items := 0
	for _, q := range queries {
		items += len(q.CountsOf)
	}
	p := pageRead{memory: m, items: make([]itemPart, 0, items), users: make([]userPart, 0, len(queries))}
	for n, q := range queries {
		out[n] = store.PageResult{Counts: make([][]store.PageCount, len(q.CountsOf))}
		for i, item := range q.CountsOf {
			p.items = append(p.items, itemPart{item: item, counts: &out[n].Counts[i]})
		}
		if len(q.EdgesOf) > 0 {
			p.users = append(p.users, userPart{query: q, edges: &out[n].Edges})
		}
	}
	return p
}

// recall takes the parts that are in memory, all at one instant.
func (p *pageRead) recall() {
	m := p.memory
	m.mu.RLock()
	defer m.mu.RUnlock()
	p.since = m.revision
	for i := range p.items {
		part := &p.items[i]
		if counts, ok := m.counts.entries.Get(part.item); ok {
			*part.counts = counts
			part.source = fromMemory
		}
	}
	for i := range p.users {
		part := &p.users[i]
		known, ok := m.users.entries.Get(part.query.User)
		part.reactions = known
		if ok && !known.tooMany {
			*part.edges = known.to(part.query.EdgesOf)
			part.source = fromMemory
		}
	}
}

func (p *pageRead) complete() bool {
	for i := range p.items {
		if p.items[i].source == missing {
			return false
		}
	}
	for i := range p.users {
		if p.users[i].source == missing {
			return false
		}
	}
	return true
}

// load reads the missing parts from the file.
func (p *pageRead) load(ctx context.Context, r *conn) error {
	for i := range p.users {
		if p.users[i].source != missing {
			continue
		}
		if err := p.users[i].load(ctx, r); err != nil {
			return err
		}
	}
	return p.loadItems(ctx, r)
}

func (part *userPart) load(ctx context.Context, r *conn) (err error) {
	part.source = fromFile
	if !part.reactions.tooMany {
		part.reactions, err = r.reactionsOf(ctx, part.query.User)
		if err != nil {
			return err
		}
		part.fresh = true
	}
	if part.reactions.tooMany {
		*part.edges, err = r.edgesTo(ctx, part.query.User, part.query.EdgesOf)
		return err
	}
	*part.edges = part.reactions.to(part.query.EdgesOf)
	return nil
}

// loadItems reads each missing item once, however many pages show it.
func (p *pageRead) loadItems(ctx context.Context, r *conn) error {
	var items []likes.Item
	index := map[likes.Item]int{}
	for _, part := range p.items {
		if part.source != missing {
			continue
		}
		if _, listed := index[part.item]; !listed {
			index[part.item] = len(items)
			items = append(items, part.item)
		}
	}
	counts, err := r.countsOf(ctx, items)
	if err != nil {
		return err
	}
	for i := range p.items {
		part := &p.items[i]
		if part.source == missing {
			*part.counts = counts[index[part.item]]
			part.source = fromFile
		}
	}
	return nil
}

// dropOutdated marks the recalled parts as missing if they have been written since.
func (p *pageRead) dropOutdated() {
	m := p.memory
	m.mu.RLock()
	defer m.mu.RUnlock()
	for i := range p.items {
		part := &p.items[i]
		if part.source == fromMemory && m.counts.writtenAfter(part.item, p.since) {
			part.source = missing
		}
	}
	for i := range p.users {
		part := &p.users[i]
		if part.source == fromMemory && m.users.writtenAfter(part.query.User, p.since) {
			part.source = missing
		}
	}
}

// fill offers the parts from the file to the memory.
func (p *pageRead) fill() {
	m := p.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, part := range p.items {
		if part.source == fromFile {
			m.counts.fill(part.item, *part.counts, p.since)
		}
	}
	for _, part := range p.users {
		if part.fresh {
			m.users.fill(part.query.User, part.reactions, p.since)
		}
	}
}
