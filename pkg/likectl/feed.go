package likectl

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"likectl/pkg/client"
	"likectl/pkg/likes"
)

// Reactions is what a viewer sees of one item.
type Reactions struct {
	Item Item
	// Counts has the counts and scores by name. It is empty if the owner has hidden them.
	Counts map[string]int64
	// Mine has the counters that the viewer has set.
	Mine map[string]bool
	// Err is set if this item could not be read. It is [ErrNotFound] if the viewer may not see the item.
	Err error
	// Locked is true if the item takes no new reactions.
	Locked bool
	// MineUnknown is true if an outage hides the viewer's own reactions. Err is then [ErrUnavailable], and Counts is valid.
	MineUnknown bool
	// Likers has the latest likers, newest first, if [FeedOptions] asked for them. It is nil if the viewer may not list
	// them, for example while signed out.
	Likers []string
	// LikersUnknown is true if an outage hides the likers. It does not set Err.
	LikersUnknown bool
}

// FeedOptions select what [Client.Feed] reads.
type FeedOptions struct {
	// Counters names counters and scores. The default is all of them.
	Counters []string
	// Likers is how many of each item's latest likers to read, at most 3. They are those of the counter "likes".
	Likers int
}

// Reactions reads up to 500 items in one request, and returns them in their order. It reads the given counters and
// scores, or all if none is given.
//
// If an outage leaves no item whole, the error is [ErrUnavailable]. The page is still returned if it has counts; see
// [Reactions.MineUnknown].
func (c *Client) Reactions(ctx context.Context, viewer string, items []Item, counters ...string) ([]Reactions, error) {
	return c.Feed(ctx, viewer, items, FeedOptions{Counters: counters})
}

// Feed is like [Client.Reactions], and can also read each item's latest likers in the same request.
func (c *Client) Feed(ctx context.Context, viewer string, items []Item, o FeedOptions) ([]Reactions, error) {
	if len(items) == 0 {
		return nil, nil
	}
	var page []Reactions
	included, err := readIncluding(ctx, c.via(viewer), c.versions.forRead(viewer, items...), func(ctx context.Context, via *client.Client) (err error) {
		page, err = readReactions(ctx, via, viewer, items, o)
		return err
	})
	if err != nil {
		return nil, err
	}
	if included {
		c.readFailedAgain(ctx, viewer, page, o)
	}
	anyUnknown := slices.ContainsFunc(page, func(r Reactions) bool { return r.MineUnknown })
	anyWhole := slices.ContainsFunc(page, func(r Reactions) bool { return r.Err == nil })
	if anyUnknown && !anyWhole {
		return page, errMineUnknown // a caller that checks only this error would take an empty Mine for "not liked"
	}
	return page, nil
}

// readFailedAgain reads the unavailable items of a page without version tokens. That includes items that had no token,
// because any token makes the server bypass its cache of unknown text ids.
func (c *Client) readFailedAgain(ctx context.Context, viewer string, page []Reactions, o FeedOptions) {
	var failed []*Reactions
	var items []Item
	for i := range page {
		if errors.Is(page[i].Err, ErrUnavailable) || page[i].LikersUnknown {
			failed = append(failed, &page[i])
			items = append(items, page[i].Item)
		}
	}
	if len(failed) == 0 {
		return
	}
	again, _ := readReactions(ctx, c.via(viewer), viewer, items, o) // after an error, the items keep their own
	for i, r := range again {
		if failed[i].Err != nil {
			*failed[i] = r
		} else if r.Likers != nil { // keeps the first counts, which include the client's writes
			failed[i].Likers = r.Likers
			failed[i].LikersUnknown = false
		}
	}
}

func readReactions(ctx context.Context, via *client.Client, viewer string, items []Item, o FeedOptions) ([]Reactions, error) {
	f := fields{"items": items, "user_id": viewer, "likers": o.Likers}
	if len(o.Counters) > 0 {
		f["counter_types"] = o.Counters
	}
	var response struct {
		Counts        map[string]map[string]json.RawMessage
		Mine          map[string][]string
		Errors        map[string]itemError
		Locked        []string
		MineUnknown   []string `json:"mine_unknown"`
		Likers        map[string][]string
		LikersUnknown []string `json:"likers_unknown"`
	}
	if err := send(ctx, via, http.MethodPost, "reactions", f, &response); err != nil {
		return nil, err
	}

	page := make([]Reactions, len(items))
	for i, item := range items {
		key := item.Type + ":" + item.ID
		r := Reactions{Item: item, Counts: map[string]int64{}, Mine: map[string]bool{}}
		r.Locked = slices.Contains(response.Locked, key)
		r.Likers = response.Likers[key]
		r.LikersUnknown = slices.Contains(response.LikersUnknown, key)
		if e, failed := response.Errors[key]; failed {
			r.Err = e.of(item)
		} else if response.Counts[key] == nil {
			r.Err = itemError{Code: "invalid", Detail: "the server spells this item differently"}.of(item)
		} else if slices.Contains(response.MineUnknown, key) {
			r.MineUnknown = true
			r.Err = errMineUnknown
		}

		for name, value := range response.Counts[key] {
			if n, err := json.Number(value).Int64(); err == nil { // skips "hidden"
				r.Counts[asRequested(name, o.Counters)] = n
			}
		}
		for _, name := range response.Mine[key] {
			r.Mine[asRequested(name, o.Counters)] = true
		}
		page[i] = r
	}
	return page, nil
}

var errMineUnknown = likes.Errorf(ErrUnavailable, "the viewer's own reactions are unknown during an outage; ask again later")

// asRequested returns the caller's spelling of a counter, since an emoji has two that look the same.
func asRequested(name string, requested []string) string {
	for _, other := range requested {
		if likes.FoldCounterName(other) == likes.FoldCounterName(name) {
			return other
		}
	}
	return name
}
