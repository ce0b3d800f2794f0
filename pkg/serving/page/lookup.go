package page

import (
	"likectl/pkg/likes"
	"likectl/pkg/serving/preload"
)

// minItems is the size of the smallest page whose counts are loaded. Smaller reads fill the shared cache instead.
const minItems = 5

// lookUp copies the items' records, and returns what has to be read.
func (l *Loader) lookUp(p *Page) (wants []preload.Want) {
	if l.cfg.Records == nil {
		return nil
	}
	l.copyRecords(p)
	counters := p.request.Cached
	if len(p.Items) < minItems || l.counts == nil {
		counters = nil
	}
	l.markLackingCounts(p, counters)
	for i := range p.Items {
		want, cold := p.lacking(i, len(counters) > 0)
		if cold {
			p.Items[i].cold = true
			wants = append(wants, want)
		}
	}
	if len(wants) > 0 {
		for _, counter := range counters {
			wants = append(wants, preload.Want{Counter: counter})
		}
	}
	return l.lookUpViewer(p, wants)
}

// copyRecords finds each item's record, by its likely key if it has a text id.
func (l *Loader) copyRecords(p *Page) {
	p.copies.Begin(l.table, len(p.Items))
	for i, item := range p.keys {
		p.copies.Entries[i].Item = item
	}
	if l.names != nil && len(p.Items) > 0 && p.Items[0].ID.state == unread {
		l.copyByName(p)
		return
	}
	for i := range p.copies.Entries {
		p.copies.Copy(&p.copies.Entries[i], p.counted())
	}
}

func (l *Loader) copyByName(p *Page) {
	texts := make([]string, len(p.Items))
	for i := range p.Items {
		texts[i] = p.Items[i].ID.name.Text
		p.Items[i].ID.state = stored // unless the record fails to confirm it
	}
	l.names.Locate(&p.copies, texts, p.counted(), func(i int) { p.Items[i].ID.state = unread })
	for i := range p.Items {
		id := &p.Items[i].ID
		entry := &p.copies.Entries[i]
		if id.state == stored {
			id.key = int64(entry.Item.ID)
		} else {
			id.recall(l.names, p.request.Mode)
		}
		p.keys[i].ID = likes.ItemID(id.key)
		if entry.Item != p.keys[i] { // the text id has no key, or another one than the likely
			entry.Item = p.keys[i]
			p.copies.Copy(entry, p.counted())
		}
	}
}

func (l *Loader) markLackingCounts(p *Page, counters []likes.Counter) {
	if len(counters) == 0 {
		return
	}
	counts, generation := l.counts.LocalCache()
	counts.Lacking(&p.copies, generation, counters, p.keys, func(i int) { p.Items[i].lacksCounts = true })
}

// lacking returns what an item's record lacks. An expired record lacks all that it has.
func (p *Page) lacking(i int, withCounts bool) (want preload.Want, cold bool) {
	item := &p.Items[i]
	entry := &p.copies.Entries[i]
	want = preload.Want{Item: entry.Item, Facts: p.check.LacksItem(entry.Item), Counts: item.lacksCounts}
	expired := p.copies.Expired(entry)
	if expired && entry.Facts.Cached {
		want.Facts = true
	}
	if expired && withCounts && entry.Counts.Seen != 0 {
		want.Counts = true
	}
	want.Whole = expired || !entry.Loaded()
	unconfirmed := item.ID.state == likely
	renewed := want.Whole && item.ID.state == stored
	if unconfirmed || renewed {
		want.Name = item.ID.name
	}
	return want, unconfirmed || expired || want.Facts || want.Counts
}

// lookUpViewer adds what is lacking of the viewer's text id, blocks and follows.
func (l *Loader) lookUpViewer(p *Page, wants []preload.Want) []preload.Want {
	if l.names != nil && p.Viewer.state == unread {
		p.Viewer.recall(l.names, p.request.Mode)
	}
	if p.Viewer.state == likely {
		wants = append(wants, preload.Want{Name: p.Viewer.name})
	}
	viewer := likes.UserID(p.Viewer.key)
	blocks, follows := p.check.LacksTies(viewer)
	if blocks {
		wants = append(wants, preload.Want{BlocksOf: viewer})
	}
	if follows && len(wants) > 0 && p.counted() { // most requests do not need them
		wants = append(wants, preload.Want{FollowsOf: viewer})
	}
	return wants
}
