package records

import (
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
	*p = Page{Entries: p.Entries[:n], Copied: time.Now(), from: from}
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
	e.Record = s.Value
	e.Tag = s.Tag
	if counted && s.Tag > 1 {
		s.Tag--
	}
	p.markUsed(&s.Value)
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
		p.next++
		if e.Item == item {
			return e
		}
	}
	return nil
}
