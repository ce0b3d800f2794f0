package httpapi

import (
	"context"
	"slices"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/serving/latestlikers"
	"likectl/pkg/serving/page"
)

// A feed waits for its likers for the request timeout divided by likersShare. It then answers without them.
const likersShare = 10

// appendLikers appends "likers", which has up to n likers of each item for which /v1/likers would list them. If they
// cannot be read, it names the items in "likers_unknown" instead.
func (c *call) appendLikers(ctx context.Context, b []byte, r *page.Request, p *page.Page, n int) []byte {
	b = append(b, `,"likers":{`...)
	if r.Viewer == visibility.Anonymous {
		return append(b, '}')
	}
	found, err := c.feedLikers(ctx, r, p, n)
	if err != nil {
		c.stale = true
		return c.appendListed(append(b, '}'), `,"likers_unknown":[`, r, p, showsCounts)
	}

	for i, item := range r.Items {
		likers, listed := found[p.Key(i)]
		if !listed || !showsCounts(&p.Items[i]) {
			continue
		}
		b = append(c.appendItemKey(separate(b), item), ":["...)
		for _, liker := range likers {
			b = appendString(separate(b), liker.ID)
		}
		b = append(b, ']')
	}
	return append(b, '}')
}

func showsCounts(item *page.Item) bool { return item.Err == nil && item.CountsShown }

// feedLikers returns the latest likers by the items' stored keys. It omits the items whose likers the viewer may not list.
func (c *call) feedLikers(ctx context.Context, r *page.Request, p *page.Page, n int) (map[likes.Item][]latestlikers.Liker, error) {
	if p.Viewer.Err != nil {
		return nil, p.Viewer.Err
	}
	viewer := likes.UserID(p.Viewer.Key())
	ctx, cancel := context.WithTimeout(ctx, c.api.cfg.Limits.RequestTimeout/likersShare)
	defer cancel()

	// An item without likes needs no read.
	var shown []likes.Item
	unliked := map[likes.Item]bool{}
	likesAt := slices.Index(r.Counters, likes.Likes)
	for i := range p.Items {
		if !showsCounts(&p.Items[i]) {
			continue
		}
		shown = append(shown, p.Key(i))
		if likesAt >= 0 && p.Count(i, likesAt) == 0 {
			unliked[p.Key(i)] = true
		}
	}
	open, err := c.api.withOpenLikers(ctx, likes.Likes, viewer, shown)
	if err != nil {
		return nil, err
	}
	liked := slices.DeleteFunc(slices.Clone(open), func(item likes.Item) bool { return unliked[item] })

	blocked := func(ctx context.Context, users []likes.UserID, out []bool) error {
		if viewer <= 0 || c.api.cfg.Catalog == nil || p.CachedBlocks(users, out) {
			return nil
		}
		return c.api.cfg.Catalog.Blocked(ctx, viewer, users, out)
	}
	var found map[likes.Item][]latestlikers.Liker
	err = c.page(ctx, &listing{seen: r.Seen}, func(ctx context.Context) (err error) {
		found, err = c.api.latest.Find(ctx, liked, n, blocked)
		return err
	})
	if err != nil {
		return nil, err
	}

	for _, item := range open {
		if unliked[item] {
			found[item] = nil
		}
	}
	return found, nil
}
