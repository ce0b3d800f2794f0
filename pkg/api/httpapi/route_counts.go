package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/latestlikers"
	"likectl/pkg/serving/page"
)

// The parameters of GET /v1/counts and GET /v1/reactions.
var (
	countsQuery = []string{"item_ids", "item_type", "type", "counter_types", "user_id"}
	feedQuery   = append(slices.Clone(countsQuery), "likers")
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
	counters = orLikes(counters)
	p := c.read(ctx, page.Request{Viewer: viewer, Items: []likes.Item{item}, Counters: counters, Seen: seen})
	if err := p.Items[0].Err; err != nil {
		return err
	}

	b := c.appendItem(append(c.out, `{"item_id":`...), item.ID)
	b = append(append(b, `,"item_type":"`...), a.cfg.Types.Name(item.Type)...)
	if !p.Items[0].CountsShown {
		b = append(b, `","hidden":true}`...)
		c.out = b
		return nil
	}
	totals := totals{p, a.cfg.Counters, counters}
	c.etag = totals.etag(0)
	if c.unchanged() {
		return nil
	}
	b = totals.append(append(b, `","counts":`...), 0)
	c.out = append(totals.appendOrigin(b), '}')
	return nil
}

// counts returns the handler of /v1/counts. If reactions is true, it returns the handler of /v1/reactions, whose
// response also has the viewer's own reactions.
func (a *API) counts(reactions bool) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		start := time.Now()
		body, err := a.countsInput(c, reactions)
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
		r := page.Request{Viewer: viewer, Items: items, Counters: orLikes(body.counters), Seen: seen}
		if reactions && viewer > 0 {
			r.Own = slices.DeleteFunc(slices.Clone(r.Counters), likes.Counter.IsTally)
		}
		r.Lenient = c.lenient()
		p := c.read(ctx, r)
		if len(r.Own) > 0 && !r.Lenient {
			if err := requireOwn(p); err != nil {
				return err
			}
		}

		totals := totals{p, a.cfg.Counters, r.Counters}
		b, err := appendKeyed(ctx, c, `{"counts":{`, len(items),
			func(b []byte, i int) []byte { return c.appendItemKey(b, items[i]) },
			totals.append, totals.err)
		if err != nil {
			return err
		}
		if reactions {
			b = c.appendReactions(b, &r, p)
		}
		if body.likers > 0 {
			b = c.appendLikers(ctx, b, &r, p, body.likers)
		}
		b = totals.appendOrigin(b)
		b = strconv.AppendInt(append(b, `,"took_ms":`...), time.Since(start).Milliseconds(), 10)
		b = append(b, '}')
		c.out = b
		return nil
	}
}

// countsInput reads the parameters of /v1/counts, and with feed those of /v1/reactions.
func (a *API) countsInput(c *call, feed bool) (params, error) {
	members, names := countsShape, countsQuery
	if feed {
		members, names = feedShape, feedQuery
	}
	if c.r.Method == http.MethodPost {
		return c.decoder().params(members)
	}

	q, err := c.query(names...)
	if err != nil {
		return params{}, err
	}
	items, err := q.items(&a.cfg.Types)
	if err != nil {
		return params{}, err
	}
	user, err := q.id(ids.Users, "user_id", false)
	if err != nil {
		return params{}, err
	}
	counters, err := q.counters()
	if err != nil {
		return params{}, err
	}
	p := params{items: items, user: likes.UserID(user), counters: counters}
	if feed {
		p.likers, err = q.number("likers", 0, latestlikers.MaxShown, 0)
	}
	return p, err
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
	p := c.read(ctx, page.Request{Viewer: user, Items: items, Own: []likes.Counter{body.counter}, Seen: seen})
	if err := requireOwn(p); err != nil {
		return err
	}

	b, err := appendKeyed(ctx, c, `{"liked":{`, len(items),
		func(b []byte, i int) []byte { return c.appendItem(b, items[i].ID) },
		func(b []byte, i int) []byte { return strconv.AppendBool(b, p.Reacted(i, 0)) },
		func(i int) error { return p.Items[i].Err })
	if err != nil {
		return err
	}
	b = append(b, '}')
	c.out = b
	return nil
}

func (a *API) hasInput(c *call) (params, error) {
	if c.r.Method == http.MethodPost {
		return c.decoder().params(hasShape)
	}
	q, err := c.query("item_ids", "item_type", "type", "user_id", "counter")
	if err != nil {
		return params{}, err
	}
	items, err := q.items(&a.cfg.Types)
	if err != nil {
		return params{}, err
	}
	user, err := q.id(ids.Users, "user_id", false)
	if err != nil {
		return params{}, err
	}
	counter, err := q.counter()
	return params{items: items, user: likes.UserID(user), counter: counter}, err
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
		if i > failed.n { // an earlier entry was appended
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
			b = appendJSON(append(key(b, i), ':'), entryErrorOf(err))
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
			maybeSeen := &seen[item.ID&0xff]
			if !*maybeSeen || !slices.Contains(out, item) {
				*maybeSeen = true
				out = append(out, item)
			}
		}
		return out
	}

	known := make(map[likes.Item]struct{}, len(items))
	for _, item := range items {
		known[item] = struct{}{}
		if len(known) > len(out) { // the item is new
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
