package httpapi

import (
	"context"
	"strconv"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/page"
)

// read reads a page, which is valid until the next call.
func (c *call) read(ctx context.Context, r page.Request) *page.Page {
	r.Texts = &c.names.known
	r.Mode = c.lookupMode()
	r.Cached = counters(c.api.cfg.Counters).withStartingTotals(r.Counters)
	r.Wait = c.api.cfg.Limits.MinVersionWait
	p := &c.found
	c.api.loader.Read(ctx, p, r)
	c.stale = c.stale || p.Stale
	if c.user == r.Viewer {
		c.user = likes.UserID(p.Viewer.Key())
	}
	return p
}

// adjustCounts refuses impossible counts, and adds the starting totals.
func (a *API) adjustCounts(ctx context.Context, counter likes.Counter, items []likes.Item, counts []likes.Count) {
	for i := range counts {
		if n := &counts[i]; n.Err == nil && !a.validCount(n.N) {
			*n = likes.Count{Err: errImpossible}
		}
	}
	a.addStartingTotals(ctx, counter, items, counts)
}

// totals formats the counts of a page.
type totals struct {
	*page.Page
	configured counters
	counters   []likes.Counter
}

func (t *totals) err(item int) error { return t.Items[item].Err }

// append appends the counts of an item.
func (t *totals) append(b []byte, item int) []byte {
	if !t.Items[item].CountsShown {
		return append(b, `{"hidden":true}`...)
	}
	b = append(b, '{')
	for n, counter := range t.counters {
		b = append(separate(b), '"')
		b = append(b, t.configured.name(counter)...)
		b = append(b, `":`...)
		b = strconv.AppendInt(b, t.Count(item, n), 10)
	}
	b = t.configured.appendScores(b, t.counters, func(n int) int64 { return t.Count(item, n) })
	return append(b, '}')
}

// appendOrigin appends "cached", which is true if any count came from a cache, and "as_of", the time of the oldest count.
func (t *totals) appendOrigin(b []byte) []byte {
	var oldest time.Time
	cached := false
	counts := t.Counts()
	for i := range counts {
		n := &counts[i]
		if n.Err != nil {
			continue
		}
		cached = cached || n.Source != likes.FromStore
		if oldest.IsZero() || n.AsOf.Before(oldest) {
			oldest = n.AsOf
		}
	}
	b = appendBool(append(b, ','), "cached", cached)
	if !oldest.IsZero() {
		b = appendTime(append(b, `,"as_of":`...), oldest)
	}
	return b
}
