package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/visibility"
)

// count answers GET /v1/count.
func (a *API) count(ctx context.Context, c *call) error {
	q, err := c.query("item_id", "item_type", "type", "counter_types", "user_id")
	if err != nil {
		return err
	}
	item, err := q.item(&a.cfg.Types)
	if err != nil {
		return err
	}
	counters, err := q.counters()
	if err != nil {
		return err
	}
	viewer, err := q.viewer(c)
	if err != nil {
		return err
	}
	seen, err := c.seen()
	if err != nil {
		return err
	}
	if viewer == visibility.Anonymous {
		// Responses to anonymous requests are cacheable. Set this before the visibility check, so that a 404 is
		// cacheable too. Otherwise a cache could keep serving the old count of an item that is now hidden.
		c.cache, c.vary = shared, varyCount
	}
	one := []likes.Item{item}
	counters = orLikes(counters)
	ctx = a.cfg.Preload.Find(ctx, &c.found, &c.names.known, viewer, one, counters)
	item = one[0]
	decision, err := c.resolveVisible(ctx, &viewer, &item)
	if err != nil {
		return err
	}
	b := c.appendItem(append(c.out, `{"item_id":`...), item.ID)
	b = append(append(b, `,"item_type":"`...), a.cfg.Types.Name(item.Type)...)
	if !decision.CountsShown {
		b = append(b, `","hidden":true}`...)
		c.out = b
		return nil
	}
	totals := c.totals(ctx, a.pages(), counters, []likes.Item{item}, nil, seen)
	if err := totals.err(0); err != nil {
		return err
	}
	c.etag = totals.etag(0)
	if c.unchanged() {
		return nil
	}
	b = totals.append(append(b, `","counts":`...), 0)
	c.out = append(totals.appendOrigin(b, c), '}')
	return nil
}

// counts returns the handler of /v1/counts. If reactions is true, it returns the handler of /v1/reactions, whose
// response also has the viewer's own reactions.
func (a *API) counts(reactions bool) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		start := time.Now()
		body, err := a.countsInput(c)
		if err != nil {
			return err
		}
		if reactions && len(body.counters) == 0 {
			body.counters = counters(a.cfg.Counters).all()
		}
		seen, err := c.seen()
		if err != nil {
			return err
		}
		viewer, err := c.viewer(body.user)
		if err != nil {
			return err
		}
		items := unique(body.items)
		asked := c.names.spellings(items)
		body.counters = orLikes(body.counters)
		ctx = a.cfg.Preload.Find(ctx, &c.found, &c.names.known, viewer, items, counters(a.cfg.Counters).withStartingTotals(body.counters))
		if viewer, err = c.find(ctx, viewer, items); err != nil {
			return err
		}
		decisions, unknown, err := c.decideVisibilityPartial(ctx, viewer, items)
		if err != nil && decisions == nil {
			return err
		}
		pages := a.pages()
		if feeds, ok := pages.(feedReader); ok && reactions && viewer > 0 {
			some, _ := filterByDecision(decisions, items, visible)
			pages = feeds.Feed(viewer, some)
		}
		totals := c.totals(ctx, pages, body.counters, items, decisions, seen)
		for _, i := range unknown {
			totals.fail(i, err)
		}
		var mine [][]likes.Counter
		if reactions && viewer > 0 {
			if mine, err = c.mine(ctx, pages, viewer, items, &totals, seen); err != nil {
				return err
			}
		}
		b, err := appendKeyed(ctx, c, `{"counts":{`, len(items),
			func(b []byte, i int) []byte { return c.appendItemKey(b, asked[i]) },
			totals.append, totals.err)
		if err != nil {
			return err
		}
		if reactions {
			b = c.appendReactions(b, asked, &totals, mine)
		}
		b = totals.appendOrigin(b, c)
		b = strconv.AppendInt(append(b, `,"took_ms":`...), time.Since(start).Milliseconds(), 10)
		b = append(b, '}')
		c.out = b
		return nil
	}
}

// feedReader is a service that can read a user's reactions to some items together with the counts.
type feedReader interface {
	Feed(user likes.UserID, items []likes.Item) likes.PageReader
}

func (a *API) pages() likes.PageReader { return likes.Pages(a.cfg.Service) }

func (a *API) countsInput(c *call) (countsBody, error) {
	if c.r.Method == http.MethodPost {
		d := c.decoder()
		return d.counts()
	}
	q, err := c.query("item_ids", "item_type", "type", "counter_types", "user_id")
	if err != nil {
		return countsBody{}, err
	}
	items, err := q.items(&a.cfg.Types)
	if err != nil {
		return countsBody{}, err
	}
	user, err := q.id(ids.Users, "user_id", false)
	if err != nil {
		return countsBody{}, err
	}
	counters, err := q.counters()
	return countsBody{items: items, user: likes.UserID(user), counters: counters}, err
}

// totals holds the counts that one request has read, for each item and counter.
type totals struct {
	configured counters
	counters   []likes.Counter
	counts     grid[likes.Count]
	decisions  visibility.Decisions
	failed     []error // each item's error; nil if no item has failed
	items      int
}

func (t *totals) fail(item int, err error) {
	if t.failed == nil {
		t.failed = make([]error, t.items)
	}
	t.failed[item] = err
}

// totals reads only the counts that the viewer may see.
func (c *call) totals(
	ctx context.Context, pages likes.PageReader, counters []likes.Counter, items []likes.Item, decisions visibility.Decisions, seen []likes.Version,
) totals {
	t := totals{configured: c.api.cfg.Counters, counters: counters, decisions: decisions, items: len(items)}
	shown, at := filterByDecision(decisions, items, countsShown)
	w := c.waiter(seen)
	defer w.stop()
	var counts []likes.Count
	if len(shown) > 0 {
		counts = readWithRetry(ctx, w, shown, func(items []likes.Item) []likes.Count {
			out := c.counts.take(len(counters) * len(items))
			pages.PageCounts(ctx, counters, items, seen, out)
			return out
		}, func(n likes.Count) error { return n.Err })
	}
	for i := range counts {
		if n := &counts[i]; n.Err == nil && !c.api.validCount(n.N) {
			*n = likes.Count{Err: errImpossible}
		}
	}
	for i := range counters {
		c.api.addStartingTotals(ctx, counters[i], shown, counts[i*len(shown):])
	}
	t.counts = newGrid(len(items), at, counts, likes.Count{Err: likes.ErrNotFound})
	for i, item := range items {
		err := c.names.missing(ids.Items, int64(item.ID))
		for n := 0; n < len(counters) && err == nil && !t.hidden(i); n++ {
			err = t.counts.at(n, i).Err
		}
		if err != nil {
			t.fail(i, err)
		}
	}
	return t
}

// hidden reports whether an item is visible but its counts are hidden.
func (t *totals) hidden(item int) bool {
	d := t.decisions.At(item)
	return d.Visible && !d.CountsShown
}

// err returns an item's first error. A failed item is reported without any counts.
func (t *totals) err(item int) error {
	if t.failed == nil {
		return nil
	}
	return t.failed[item]
}

// append appends the counts of an item.
func (t *totals) append(b []byte, item int) []byte {
	if t.hidden(item) {
		return append(b, `{"hidden":true}`...)
	}
	for i, counter := range t.counters {
		open := byte(',')
		if i == 0 {
			open = '{'
		}
		b = append(append(append(b, open, '"'), t.configured.name(counter)...), `":`...)
		b = strconv.AppendInt(b, t.counts.at(i, item).N, 10)
	}
	b = t.configured.appendScores(b, t.counters, func(i int) int64 { return t.counts.at(i, item).N })
	return append(b, '}')
}

// appendOrigin appends "cached", which is true if any count came from a cache, and "as_of", the time of the oldest count.
func (t *totals) appendOrigin(b []byte, c *call) []byte {
	var oldest time.Time
	cached := false
	for i := range t.counts.answers {
		if n := &t.counts.answers[i]; n.Err == nil {
			cached = cached || n.Source != likes.FromStore
			c.stale = c.stale || n.Source == likes.FromStale
			if oldest.IsZero() || n.AsOf.Before(oldest) {
				oldest = n.AsOf
			}
		}
	}
	b = appendBool(append(b, ','), "cached", cached)
	if !oldest.IsZero() {
		b = appendTime(append(b, `,"as_of":`...), oldest)
	}
	return b
}

// hasLiked answers GET and POST /v1/has_liked.
func (a *API) hasLiked(ctx context.Context, c *call) error {
	body, err := a.hasInput(c)
	if err != nil {
		return err
	}
	user, err := c.actor(body.user)
	if err != nil {
		return err
	}
	seen, err := c.seen()
	if err != nil {
		return err
	}
	if body.counter == 0 {
		body.counter = likes.Likes
	}
	items := unique(body.items)
	asked := c.names.spellings(items)
	ctx = a.cfg.Preload.Find(ctx, &c.found, &c.names.known, user, items, nil)
	if user, err = c.find(ctx, user, items); err == nil {
		err = c.names.missing(ids.Users, int64(user))
	}
	if err != nil {
		return err
	}
	decisions, unknown, err := c.decideVisibilityPartial(ctx, user, items)
	if err != nil && decisions == nil {
		return err
	}
	members := c.memberships(ctx, a.pages(), []likes.Counter{body.counter}, user, items, decisions, seen)
	undecided := make(map[int]error, len(unknown))
	for _, i := range unknown {
		undecided[i] = err
	}
	b, err := appendKeyed(ctx, c, `{"liked":{`, len(items),
		func(b []byte, i int) []byte { return c.appendItem(b, asked[i].ID) },
		func(b []byte, i int) []byte { return strconv.AppendBool(b, members.at(0, i).Liked) },
		func(i int) error {
			return cmp.Or(c.names.missing(ids.Items, int64(items[i].ID)), undecided[i], members.at(0, i).Err)
		})
	if err != nil {
		return err
	}
	b = append(b, '}')
	c.out = b
	return nil
}

func (a *API) hasInput(c *call) (hasBody, error) {
	if c.r.Method == http.MethodPost {
		d := c.decoder()
		return d.has()
	}
	q, err := c.query("item_ids", "item_type", "type", "user_id", "counter")
	if err != nil {
		return hasBody{}, err
	}
	items, err := q.items(&a.cfg.Types)
	if err != nil {
		return hasBody{}, err
	}
	user, err := q.id(ids.Users, "user_id", false)
	if err != nil {
		return hasBody{}, err
	}
	counter, err := q.counter()
	return hasBody{items: items, user: likes.UserID(user), counter: counter}, err
}

// appendKeyed appends head and n entries as a JSON object. Failed entries go into a sibling "errors" object. If every
// entry failed with a server error, appendKeyed returns an error.
func appendKeyed(
	ctx context.Context, c *call, head string, n int, key, value func([]byte, int) []byte, errOf func(int) error,
) ([]byte, error) {
	var failed failures
	b := c.out
	b = append(b, head...)
	for i := range n {
		if err := errOf(i); err != nil {
			failed.add(err)
			continue
		}
		if i > failed.n {
			b = append(b, ',')
		}
		b = value(append(key(b, i), ':'), i)
	}
	b = append(b, '}')
	if failed.n == 0 {
		return b, nil
	}
	b = append(b, `,"errors":{`...)
	first := true
	for i := range n {
		if err := errOf(i); err != nil {
			if !first {
				b = append(b, ',')
			}
			first = false
			b = appendEntryError(append(key(b, i), ':'), err)
		}
	}
	return append(b, '}'), failed.of(ctx, c, n)
}

// unique removes duplicate items and keeps the order, since JSON keys must be unique.
func unique(items []likes.Item) []likes.Item {
	const few = 100 // up to this size, a linear search beats a map
	out := items[:0]
	if len(items) <= few {
		var seen [256]bool // indexed by the id's low byte; this filter avoids most searches
		for _, item := range items {
			if last := &seen[item.ID&0xff]; !*last || !slices.Contains(out, item) {
				*last, out = true, append(out, item)
			}
		}
		return out
	}
	known := make(map[likes.Item]struct{}, len(items))
	for _, item := range items {
		if known[item] = struct{}{}; len(known) > len(out) {
			out = append(out, item)
		}
	}
	return out
}

// orLikes sorts the counters and removes duplicates. For an empty list, it returns only the likes counter.
func orLikes(cs []likes.Counter) []likes.Counter {
	if len(cs) == 0 {
		return []likes.Counter{likes.Likes}
	}
	slices.Sort(cs)
	return slices.Compact(cs)
}
