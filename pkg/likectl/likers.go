package likectl

import (
	"context"
	"iter"
	"net/http"
	"time"

	"likectl/pkg/likes"
)

// Liker is a user who likes an item. At is zero for a like that was imported without a time.
type Liker struct {
	User string    `json:"user_id"`
	At   time.Time `json:"liked_at"`
}

// Likers lists the likers whom a signed-in viewer may see. It reads further pages as the loop goes on, and ends after
// an error.
func (c *Client) Likers(ctx context.Context, viewer string, item Item, o ListOptions) iter.Seq2[Liker, error] {
	return c.visibleLikers(viewer, item).entries(ctx, o)
}

// LikersPage returns one page of [Client.Likers], with the cursor of the next.
func (c *Client) LikersPage(ctx context.Context, viewer string, item Item, o ListOptions) (Page[Liker], error) {
	return c.visibleLikers(viewer, item).page(ctx, o)
}

// AllLikers is like [Client.Likers], but ignores blocks, the item's visibility and who may list the counter.
func (c *Client) AllLikers(ctx context.Context, item Item, o ListOptions) iter.Seq2[Liker, error] {
	return c.likers("", item).entries(ctx, o)
}

func (c *Client) visibleLikers(viewer string, item Item) list[Liker] {
	if viewer == "" {
		return func(context.Context, fields) (Page[Liker], error) {
			return Page[Liker]{}, likes.Errorf(ErrHidden, "a visitor who is signed out may not list likers")
		}
	}
	return c.likers(viewer, item)
}

// likers returns the list that a viewer sees, or with the viewer "" the service's.
func (c *Client) likers(viewer string, item Item) list[Liker] {
	return func(ctx context.Context, f fields) (Page[Liker], error) {
		f["user_id"] = viewer
		var response struct {
			Likers []Liker
			Hidden bool
			Next   string `json:"next_cursor"`
		}
		err := c.getIncluding(ctx, c.versions.forRead(viewer, item), "likers", f.with(item), &response)
		if response.Hidden {
			err = likes.Errorf(ErrHidden, "the likers of %s %q are hidden", item.Type, item.ID)
		}
		return Page[Liker]{response.Likers, response.Next}, err
	}
}

// FollowedOptions select the likers of [Client.FollowedLikers].
type FollowedOptions struct {
	// Counter defaults to "likes".
	Counter string
}

// Followed is the result of [Client.FollowedLikers].
type Followed struct {
	// Likers has user ids by item id.
	Likers map[string][]string `json:"likers"`
	// Partial is true if the viewer follows so many users that the server checked only some.
	Partial bool `json:"partial"`
}

// FollowedLikers returns up to three likers whom the viewer follows, for each of up to 50 items of one type. A visitor
// who is signed out follows nobody.
func (c *Client) FollowedLikers(ctx context.Context, viewer, itemType string, ids []string, o FollowedOptions) (Followed, error) {
	if viewer == "" || len(ids) == 0 {
		return Followed{}, nil
	}
	var followed Followed
	f := fields{"item_type": itemType, "item_ids": ids, "counter": o.Counter}
	err := c.read(ctx, viewer, http.MethodGet, "followed_likers", f, &followed)
	return followed, err
}
