package page

import (
	"context"

	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
)

// feedReader is a service that can read a user's reactions to some items together with the counts.
type feedReader interface {
	Feed(user likes.UserID, items []likes.Item) likes.PageReader
}

// recordReader is a service that keeps counts in the items' records.
type recordReader interface {
	CountsFrom(ctx context.Context, copies *records.Page, counters []likes.Counter, items []likes.Item, seen []likes.Version, out []likes.Count)
}

func (item *Item) needsCounts() bool { return item.Err == nil && item.CountsShown }
func (item *Item) needsOwn() bool    { return item.Err == nil }

// keysWhere returns the keys of the items that satisfy a condition.
func (p *Page) keysWhere(wanted func(*Item) bool) []likes.Item {
	keys := make([]likes.Item, 0, len(p.keys))
	for i := range p.Items {
		if wanted(&p.Items[i]) {
			keys = append(keys, p.keys[i])
		}
	}
	return keys
}

func (l *Loader) serviceFor(p *Page) likes.PageReader {
	feeds, ok := l.service.(feedReader)
	if ok && p.counted() && len(p.request.Own) > 0 {
		return feeds.Feed(likes.UserID(p.Viewer.key), p.keysWhere((*Item).needsOwn))
	}
	return l.service
}

// readCounts reads only the counts that the viewer may see. An item fails if any of its counts does.
func (l *Loader) readCounts(ctx context.Context, p *Page, service likes.PageReader) {
	r := &p.request
	if len(r.Counters) == 0 {
		return
	}
	keys := p.keysWhere((*Item).needsCounts)
	if len(keys) == 0 {
		return
	}

	read := func(items []likes.Item, out []likes.Count) {
		if cached, ok := service.(recordReader); ok {
			cached.CountsFrom(ctx, &p.copies, r.Counters, items, r.Seen, out)
		} else {
			service.PageCounts(ctx, r.Counters, items, r.Seen, out)
		}
	}
	p.counts = resized(p.counts, len(r.Counters)*len(keys))
	readSeen(ctx, r, keys, p.counts, read, func(c *likes.Count) error { return c.Err })
	if l.cfg.Adjust != nil {
		for n, counter := range r.Counters {
			l.cfg.Adjust(ctx, counter, keys, p.counts[n*len(keys):][:len(keys)])
		}
	}

	// Give each item its position in p.counts, which holds all items of one counter before those of the next.
	next := 0
	for i := range p.Items {
		item := &p.Items[i]
		if !item.needsCounts() {
			continue
		}
		item.countsAt = next
		next++
		for at := item.countsAt; at < len(p.counts) && item.Err == nil; at += len(keys) {
			item.Err = p.counts[at].Err
			p.markIfStale(p.counts[at].Source == likes.FromStale, item.Err)
		}
	}
}

var errNewItem = likes.Errorf(likes.ErrUnavailable, "whether the item has had its first reaction is not known while the database is down")

// readOwn reads the viewer's reactions to the items that have an answer so far.
func (l *Loader) readOwn(ctx context.Context, p *Page, service likes.PageReader) {
	r := &p.request
	if len(r.Own) == 0 {
		return
	}
	if p.Viewer.Err != nil {
		p.Stale = true
		for i := range p.Items {
			p.Items[i].OwnErr = p.Viewer.Err
		}
		return
	}
	keys := p.keysWhere((*Item).needsOwn)
	if len(keys) == 0 {
		return
	}

	if r.Lenient {
		ctx = likes.Lenient(ctx)
	}
	read := func(items []likes.Item, out []likes.Membership) {
		service.PageHas(ctx, r.Own, likes.UserID(p.Viewer.key), items, r.Seen, out)
	}
	p.own = resized(p.own, len(r.Own)*len(keys))
	readSeen(ctx, r, keys, p.own, read, func(m *likes.Membership) error { return m.Err })

	// Give each item its position in p.own, which has the same layout as p.counts.
	next := 0
	for i := range p.Items {
		item := &p.Items[i]
		if !item.needsOwn() {
			continue
		}
		item.ownAt = next
		next++
		if item.ID.state == lastAbsent {
			item.OwnErr = errNewItem
		}
		for at := item.ownAt; at < len(p.own) && item.OwnErr == nil; at += len(keys) {
			item.OwnErr = p.own[at].Err
			p.markIfStale(p.own[at].Stale, item.OwnErr)
		}
	}
}
