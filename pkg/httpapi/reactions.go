package httpapi

import (
	"context"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/visibility"
)

// mine returns the viewer's own reactions to each item. If an item cannot be read, mine stores the error in t.
func (c *call) mine(ctx context.Context, pages likes.PageReader, viewer likes.UserID, items []likes.Item, t *totals, seen []likes.Version) ([][]likes.Counter, error) {
	if err := c.names.missing(ids.Users, int64(viewer)); err != nil {
		return nil, err
	}
	mine := make([][]likes.Counter, len(items))
	sets := slices.DeleteFunc(slices.Clone(t.counters), likes.Counter.IsTally)
	members := c.memberships(ctx, pages, sets, viewer, items, t.decisions, seen)
	for n := range sets {
		for i := range items {
			if m := members.at(n, i); m.Err != nil && t.err(i) == nil {
				t.fail(i, m.Err)
			} else if m.Liked {
				mine[i] = append(mine[i], sets[n])
			}
		}
	}
	return mine, nil
}

// memberships reads whether the user has set each of the counters on each visible item.
func (c *call) memberships(
	ctx context.Context, pages likes.PageReader, counters []likes.Counter, user likes.UserID, items []likes.Item, decisions visibility.Decisions, seen []likes.Version,
) grid[likes.Membership] {
	some, at := filterByDecision(decisions, items, visible)
	var members []likes.Membership
	if len(some) > 0 && len(counters) > 0 {
		w := c.waiter(seen)
		defer w.stop()
		members = readWithRetry(ctx, w, some, func(items []likes.Item) []likes.Membership {
			out := c.members.take(len(counters) * len(items))
			pages.PageHas(ctx, counters, user, items, seen, out)
			return out
		}, func(m likes.Membership) error { return m.Err })
	}
	for i := range members {
		c.stale = c.stale || members[i].Stale
	}
	return newGrid(len(items), at, members, likes.Membership{Err: likes.ErrNotFound})
}

// appendReactions appends up to four JSON members. "mine" has the viewer's reactions, and is omitted without a viewer.
// "groups" maps counters to their groups, and "weights" to their part in a score. "locked" lists the locked items, if any.
func (c *call) appendReactions(b []byte, items []likes.Item, t *totals, mine [][]likes.Counter) []byte {
	if mine != nil {
		b = append(b, `,"mine":{`...)
		for i, item := range items {
			if t.err(i) != nil {
				continue
			}
			b = append(c.appendItemKey(separate(b), item), ":["...)
			for _, counter := range mine[i] {
				b = appendString(separate(b), counters(c.api.cfg.Counters).name(counter))
			}
			b = append(b, ']')
		}
		b = append(b, '}')
	}
	if slices.ContainsFunc(t.decisions, func(d visibility.Decision) bool { return d.Locked }) {
		b = append(b, `,"locked":[`...)
		for i, item := range items {
			if t.decisions[i].Locked {
				b = c.appendItemKey(separate(b), item)
			}
		}
		b = append(b, ']')
	}
	b = append(b, `,"groups":{`...)
	for _, counter := range c.api.cfg.Counters {
		if counter.Group != "" {
			b = appendString(append(appendString(separate(b), counter.Name), ':'), counter.Group)
		}
	}
	return counters(c.api.cfg.Counters).appendWeights(append(b, '}'))
}

// separate appends a comma, unless an object or a list has just been opened.
func separate(b []byte) []byte {
	if last := b[len(b)-1]; last == '{' || last == '[' {
		return b
	}
	return append(b, ',')
}
