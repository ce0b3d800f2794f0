package likectl

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"slices"
	"time"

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
}

// Reactions reads up to 500 items in one request, and returns them in their order. It reads the given counters and
// scores, or all if none is given.
//
// If an outage leaves no item whole, the error is [ErrUnavailable]. The page is still returned if it has counts; see
// [Reactions.MineUnknown].
func (c *Client) Reactions(ctx context.Context, viewer string, items []Item, counters ...string) ([]Reactions, error) {
	if len(items) == 0 {
		return nil, nil
	}
	var page []Reactions
	included, err := readIncluding(ctx, c.via(viewer), c.versions.forRead(viewer, items...), func(ctx context.Context, via *client.Client) (err error) {
		page, err = readReactions(ctx, via, viewer, items, counters)
		return err
	})
	if err != nil {
		return nil, err
	}
	if included {
		c.readFailedAgain(ctx, viewer, page, counters)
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
func (c *Client) readFailedAgain(ctx context.Context, viewer string, page []Reactions, counters []string) {
	var failed []*Reactions
	var items []Item
	for i := range page {
		if errors.Is(page[i].Err, ErrUnavailable) {
			failed = append(failed, &page[i])
			items = append(items, page[i].Item)
		}
	}
	if len(failed) == 0 {
		return
	}
	again, _ := readReactions(ctx, c.via(viewer), viewer, items, counters) // after an error, the items keep their own
	for i, r := range again {
		*failed[i] = r
	}
}

func readReactions(ctx context.Context, via *client.Client, viewer string, items []Item, counters []string) ([]Reactions, error) {
	f := fields{"items": items, "user_id": viewer}
	if len(counters) > 0 {
		f["counter_types"] = counters
	}
	var response struct {
		Counts      map[string]map[string]json.RawMessage
		Mine        map[string][]string
		Errors      map[string]itemError
		Locked      []string
		MineUnknown []string `json:"mine_unknown"`
	}
	if err := send(ctx, via, http.MethodPost, "reactions", f, &response); err != nil {
		return nil, err
	}

	page := make([]Reactions, len(items))
	for i, item := range items {
		key := item.Type + ":" + item.ID
		r := Reactions{Item: item, Counts: map[string]int64{}, Mine: map[string]bool{}}
		r.Locked = slices.Contains(response.Locked, key)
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
				r.Counts[asRequested(name, counters)] = n
			}
		}
		for _, name := range response.Mine[key] {
			r.Mine[asRequested(name, counters)] = true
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

// Liker is a user who likes an item. At is zero for a like that was imported without a time.
type Liker struct {
	User string    `json:"user_id"`
	At   time.Time `json:"liked_at"`
}

// ListOptions select a list of likers.
type ListOptions struct {
	// Counter defaults to "likes".
	Counter string
	// Latest puts the newest like first.
	Latest bool
}

// Likers lists the likers whom a signed-in viewer may see. It reads further pages as the loop goes on, and ends after
// an error.
func (c *Client) Likers(ctx context.Context, viewer string, item Item, o ListOptions) iter.Seq2[Liker, error] {
	if viewer == "" {
		return func(yield func(Liker, error) bool) {
			yield(Liker{}, likes.Errorf(ErrHidden, "a visitor who is signed out may not list likers"))
		}
	}
	return c.likers(ctx, viewer, item, o)
}

// AllLikers is like [Client.Likers], but ignores blocks, the item's visibility and who may list the counter.
func (c *Client) AllLikers(ctx context.Context, item Item, o ListOptions) iter.Seq2[Liker, error] {
	return c.likers(ctx, "", item, o)
}

func (c *Client) likers(ctx context.Context, viewer string, item Item, o ListOptions) iter.Seq2[Liker, error] {
	return func(yield func(Liker, error) bool) {
		f := fields{"user_id": viewer, "counter": o.Counter}.with(item)
		if o.Latest {
			f["order"] = "latest"
		}
		for f["cursor"] != "" {
			var page struct {
				Likers []Liker
				Hidden bool
				Next   string `json:"next_cursor"`
			}
			_, err := readIncluding(ctx, c.service, c.versions.forRead(viewer, item), func(ctx context.Context, via *client.Client) error {
				return send(ctx, via, http.MethodGet, "likers", f, &page)
			})
			if page.Hidden {
				err = likes.Errorf(ErrHidden, "the likers of %s %q are hidden", item.Type, item.ID)
			}
			if err != nil {
				yield(Liker{}, err)
				return
			}
			for _, liker := range page.Likers {
				if !yield(liker, nil) {
					return
				}
			}
			f["cursor"] = page.Next
		}
	}
}

// TopOptions select a top list. The zero value gives the 10 most liked items of all time.
type TopOptions struct {
	// Counter may also name a group with a score.
	Counter string
	// Window is "1h", "24h", "7d", "30d", "365d" or "all".
	Window string
	// Trending gives recent likes more weight.
	Trending bool
	// Limit is at most 100.
	Limit int
	// Offset is the number of items to skip. A list ends after 1000.
	Offset int
	// Owner and Topic limit the list to the items that have them. Owner needs a viewer, unless the server has
	// top.private_owners: false.
	Owner, Topic string
}

// Ranked is an item of a top list, with its count in the list's window.
type Ranked struct {
	Item
	Count int64 `json:"count"`
}

// Top returns the most liked or the trending items that the viewer may see. The server needs top.enabled.
func (c *Client) Top(ctx context.Context, viewer, itemType string, o TopOptions) ([]Ranked, error) {
	f := fields{"item_type": itemType, "counter": o.Counter, "window": o.Window, "limit": o.Limit, "offset": o.Offset, "owner_id": o.Owner, "topic": o.Topic}
	if o.Trending {
		f["order"] = "trending"
	}
	var response struct{ Items []Ranked }
	err := c.read(ctx, viewer, http.MethodGet, "top", f, &response)
	return response.Items, err
}

// HistoryOptions select a history. The zero value gives the likes of 30 days.
type HistoryOptions struct {
	// Counter may also name a group with a score.
	Counter string
	// Days is at most 365.
	Days int
}

// Day is an item's count on one day.
type Day struct {
	// Date is in UTC, such as 2026-01-31.
	Date  string `json:"date"`
	Count int64  `json:"count"`
}

// History returns an item's count on each day up to today, or no days if its counts are hidden from the viewer. The
// server needs top.enabled.
func (c *Client) History(ctx context.Context, viewer string, item Item, o HistoryOptions) ([]Day, error) {
	var response struct{ Days []Day }
	err := c.read(ctx, viewer, http.MethodGet, "history", fields{"counter": o.Counter, "days": o.Days}.with(item), &response)
	return response.Days, err
}
