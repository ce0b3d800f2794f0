package page

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/records"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Request says what to read. Text ids are given as handles, either for all items or for none.
type Request struct {
	Viewer likes.UserID
	Items  []likes.Item
	// Texts has the text id of each handle. The keys that are found are added to it.
	Texts *ids.Known
	Mode  ids.Mode
	// Counters are the counts to read. Cached has those, and any that Config.Adjust reads.
	Counters, Cached []likes.Counter
	// Own are the counters for which to read the viewer's own reactions. Lenient means that they may stay unknown.
	Own     []likes.Counter
	Lenient bool
	// Seen names writes that the page must include, and Wait limits the wait for them.
	Seen []likes.Version
	Wait time.Duration
}

// Page is the answer to a request. It belongs to one goroutine, and can be reused.
type Page struct {
	Viewer ID
	// Items are in the order of the request.
	Items []Item
	// Stale means that a part of the answer may be outdated, or is missing because of an outage.
	Stale bool

	request Request
	// keys has the items as they are read. It is never reused, because a shared read can outlast the request.
	keys   []likes.Item
	copies records.Page
	check  visibility.Check
	// counts and own are in the order of a [likes.PageReader].
	counts []likes.Count
	own    []likes.Membership
}

// Item is the answer for one item.
type Item struct {
	ID ID
	visibility.Decision
	// Undecided is set if it is unknown whether the viewer may see the item.
	Undecided error
	// Err is set if the item has no answer. It is ErrNotFound if the viewer may not see the item.
	Err error
	// OwnErr is set if the viewer's reactions to the item are unknown.
	OwnErr error

	// cold means that the item's record lacks something, and lacksCounts that this includes counts.
	cold, lacksCounts bool
	// countsAt and ownAt are the item's places among those whose counts and reactions were read.
	countsAt, ownAt int
}

// maxKept limits the buffers that a page keeps, so that a few large requests do not hold memory forever.
const maxKept = 256

// Reset returns an empty page that reuses p's memory.
func (p *Page) Reset() Page {
	clear(p.Items) // they refer to the request's texts
	return Page{Items: kept(p.Items), copies: records.Page{Entries: kept(p.copies.Entries)}, counts: kept(p.counts), own: kept(p.own)}
}

func kept[T any](buffer []T) []T {
	if cap(buffer) > maxKept {
		return nil
	}
	return buffer[:0]
}

// resized returns n elements, which are not zeroed.
func resized[T any](buffer []T, n int) []T { return slices.Grow(buffer[:0], n)[:n] }

func (l *Loader) begin(p *Page, r Request) {
	*p = p.Reset()
	p.request = r
	p.check = l.cfg.Guard.Begin(&p.copies)
	p.Viewer = l.newID(r.Texts, ids.Users, int64(r.Viewer))
	p.Items = resized(p.Items, len(r.Items))
	for i, item := range r.Items {
		p.Items[i] = Item{ID: l.newID(r.Texts, ids.Items, int64(item.ID))}
	}
	p.keys = slices.Clone(r.Items)
}

// counted reports whether the request counts towards its items' popularity.
func (p *Page) counted() bool { return len(p.request.Counters) > 0 }

// markIfStale marks the page as stale if a part of it is stale, or has failed in an outage.
func (p *Page) markIfStale(stale bool, err error) {
	if stale || errors.Is(err, likes.ErrUnavailable) {
		p.Stale = true
	}
}

// Counts returns all counts that were read, including the failed ones.
func (p *Page) Counts() []likes.Count { return p.counts }

// Count returns a count by its indexes in the request. The item must show its counts, and have no error.
func (p *Page) Count(item, counter int) int64 {
	read := len(p.counts) / len(p.request.Counters)
	return p.counts[counter*read+p.Items[item].countsAt].N
}

// Reacted reports whether the viewer has set Request.Own[counter] on an item, which must have neither error.
func (p *Page) Reacted(item, counter int) bool {
	read := len(p.own) / len(p.request.Own)
	return p.own[counter*read+p.Items[item].ownAt].Liked
}

// Owner returns an item's owner, as [visibility.Guard.Owner] does.
func (p *Page) Owner(ctx context.Context, item int) (likes.UserID, error) {
	return p.check.Owner(ctx, p.keys[item], p.Stale)
}

// Key returns an item with its stored key.
func (p *Page) Key(item int) likes.Item { return p.keys[item] }

// CachedBlocks is [visibility.Check.CachedBlocks] for the page's viewer.
func (p *Page) CachedBlocks(users []likes.UserID, out []bool) bool {
	return p.check.CachedBlocks(likes.UserID(p.Viewer.Key()), users, out)
}
