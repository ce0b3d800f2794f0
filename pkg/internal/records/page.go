package records

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// Page holds copies of the records of one request's items. It belongs to the request's goroutine, and can be reused.
type Page struct {
	Entries []Entry
	// Copied is a time before the first copy was made.
	Copied time.Time
	from   *Table
	next   int
}

// Entry is an item with the copy of its record.
type Entry struct {
	Item likes.Item
	Record
	// Tag is the slot's Tag before this request.
	Tag uint8
}

// Begin empties the page for a request with n items. The caller sets each entry's item, and calls [Page.Copy].
func (p *Page) Begin(from *Table, n int) {
	if cap(p.Entries) < n {
		p.Entries = make([]Entry, n)
	}
	p.Entries, p.Copied, p.from, p.next = p.Entries[:n], time.Now(), from, 0
}

// Copy looks an entry's item up. If counted is true, the lookup counts towards the item's popularity.
func (p *Page) Copy(e *Entry, counted bool) {
	at := p.from.Lock(e.Item, 0)
	defer at.Unlock()
	s := at.Use()
	if s == nil {
		e.Record, e.Tag = Record{}, 0
		return
	}
	if e.Record, e.Tag = s.Value, s.Tag; counted && s.Tag > 1 {
		s.Tag--
	}
	if s.Value.loaded&wanted == 0 && s.Value.loaded != 0 && p.from.second(p.Copied) > s.Value.loaded {
		s.Value.loaded |= wanted
	}
}

// Of returns an item's entry, or nil unless the page has copied it from the table. A nil page has no entries.
func (p *Page) Of(t *Table, item likes.Item) *Entry {
	if p == nil || p.from != t {
		return nil
	}
	for range p.Entries { // callers go through the items in order, so the first try nearly always succeeds
		if p.next >= len(p.Entries) {
			p.next = 0
		}
		e := &p.Entries[p.next]
		if p.next++; e.Item == item {
			return e
		}
	}
	return nil
}

type pageKey struct{}

// With returns a context that carries the page.
func With(ctx context.Context, p *Page) context.Context { return context.WithValue(ctx, pageKey{}, p) }

// In returns the context's page, or nil.
func In(ctx context.Context) *Page {
	p, _ := ctx.Value(pageKey{}).(*Page)
	return p
}
