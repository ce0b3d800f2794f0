package likectl

import (
	"context"
	"iter"
	"net/http"
	"time"
)

// LikedItem is an item that a user likes. At is zero for a like that was imported without a time.
type LikedItem struct {
	Item
	At time.Time `json:"liked_at"`
}

// Liked lists the items of a type that a user likes, or with the type "" those of all types. It reads further pages as
// the loop goes on, and ends after an error.
//
// The list has the private items that this user may see. Before you show it to another viewer, drop the items that
// [Client.Reactions] does not find for them.
func (c *Client) Liked(ctx context.Context, user, itemType string, o ListOptions) iter.Seq2[LikedItem, error] {
	return c.liked(user, itemType).entries(ctx, o)
}

// LikedPage returns one page of [Client.Liked], with the cursor of the next.
func (c *Client) LikedPage(ctx context.Context, user, itemType string, o ListOptions) (Page[LikedItem], error) {
	return c.liked(user, itemType).page(ctx, o)
}

func (c *Client) liked(user, itemType string) list[LikedItem] {
	return func(ctx context.Context, f fields) (Page[LikedItem], error) {
		f["user_id"] = user
		f["item_type"] = itemType
		var response struct {
			Likes []LikedItem
			Next  string `json:"next_cursor"`
		}
		err := c.getIncluding(ctx, c.versions.forUser(user), "me/likes", f, &response)
		return Page[LikedItem]{response.Likes, response.Next}, err
	}
}

// Totals are a user's sums by counter.
type Totals struct {
	// Given counts the user's likes, saves and other reactions, except those of hidden and deleted items.
	Given map[string]int64 `json:"given"`
	// Received adds up the counts of the user's live items, except those with hidden counts.
	Received map[string]int64 `json:"received"`
	// ReceivedHidden adds up the hidden counts. Show it only to this user.
	ReceivedHidden map[string]int64 `json:"received_hidden"`
}

// Totals returns how many reactions a user has given and received. The server computes them on each call, and from
// tier 3 on they can lack the latest writes.
func (c *Client) Totals(ctx context.Context, user string) (Totals, error) {
	if user == "" {
		return Totals{}, errNoUser
	}
	var totals Totals
	err := c.call(ctx, http.MethodGet, userRoute(user)+"/totals", nil, &totals)
	return totals, err
}
