// Package latestlikers finds the latest likers of a feed's items, as in "liked by Ann, Bo and 12 others".
package latestlikers

import (
	"context"
	"slices"
	"strconv"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

const (
	// MaxShown is the most likers that a feed shows for an item.
	MaxShown = 3

	// growth multiplies the likers that are read again for an item, after some could not be shown.
	growth = 8
	// concurrency is the number of reads that run at once. Further feeds share the next read.
	concurrency = 2
)

// Liker is a user's stored key, and the id that clients know.
type Liker struct {
	User likes.UserID
	ID   string
}

// Blocked sets out[i] if there is a block between the viewer and users[i], for up to [likes.MaxPage] users.
type Blocked func(ctx context.Context, users []likes.UserID, out []bool) error

// Finder reads likers and their text ids. Concurrent feeds share its statements.
type Finder struct {
	lists  listing.ByTime
	ids    ids.Codec
	shared [MaxShown + 1]*coalesce.Reader[likes.Item, list] // by the number of likers
}

// list is the start of an item's likers. It is never changed, since feeds share it.
type list struct {
	// likers lacks the users whose text ids are erased or unknown.
	likers []Liker
	// more means that the item may have further likers.
	more  bool
	stale bool
}

// New returns a Finder.
func New(lists listing.ByTime, codec ids.Codec) *Finder {
	f := &Finder{lists: lists, ids: codec}
	for n := 1; n <= MaxShown; n++ {
		f.shared[n] = coalesce.New(concurrency, likes.MaxRead, func(ctx context.Context, items []likes.Item, out []list) error {
			return f.read(ctx, items, n, out)
		})
	}
	return f
}

// Find returns up to n likers of each item, newest first. It honours [listing.Exact] and [listing.Noting].
//
// Blocked users are replaced by earlier likers, since a short list would reveal that such a user likes the item.
func (f *Finder) Find(ctx context.Context, items []likes.Item, n int, blocked Blocked) (map[likes.Item][]Liker, error) {
	found := make(map[likes.Item][]Liker, len(items))
	for limit := n; len(items) > 0; limit *= growth {
		lists, err := f.readOrShare(ctx, items, limit)
		if err != nil {
			return nil, err
		}
		hidden, err := blockedAmong(ctx, lists, blocked)
		if err != nil {
			return nil, err
		}

		var short []likes.Item
		for i, l := range lists {
			shown := l.first(n, hidden)
			found[items[i]] = shown
			if len(shown) < n && l.more {
				short = append(short, items[i])
			}
			if l.stale {
				listing.Late(ctx)
			}
		}
		items = short
	}
	return found, nil
}

// first returns up to n likers who are not hidden.
func (l list) first(n int, hidden map[likes.UserID]bool) []Liker {
	shown := l.likers
	if len(hidden) > 0 {
		shown = slices.DeleteFunc(slices.Clone(shown), func(liker Liker) bool { return hidden[liker.User] })
	}
	return shown[:min(len(shown), n)]
}

// readOrShare shares a read with other feeds, unless it is long or has version tokens.
func (f *Finder) readOrShare(ctx context.Context, items []likes.Item, limit int) ([]list, error) {
	lists := make([]list, len(items))
	if limit > MaxShown || listing.IsExact(ctx) {
		return lists, f.read(ctx, items, limit, lists)
	}
	return lists, f.shared[limit].Read(ctx, items, lists)
}

func (f *Finder) read(ctx context.Context, items []likes.Item, limit int, out []list) error {
	var late bool
	pages, err := listing.LatestLikers(listing.Noting(ctx, &late), f.lists, likes.Likes, items, listing.Start(), limit)
	if err != nil {
		return err
	}
	texts, err := f.textsOf(ctx, pages)
	if err != nil {
		return err
	}

	for i, page := range pages {
		l := list{likers: make([]Liker, 0, len(page)), more: len(page) == limit, stale: late}
		for _, m := range page {
			text, known := texts[int64(m.Edge.User)]
			switch {
			case !f.ids.Of(ids.Users):
				l.likers = append(l.likers, Liker{m.Edge.User, strconv.FormatInt(int64(m.Edge.User), 10)})
			case text != "":
				l.likers = append(l.likers, Liker{m.Edge.User, text})
			case !known: // it has yet to reach this region
				l.stale = true
			}
		}
		out[i] = l
	}
	return nil
}

func (f *Finder) textsOf(ctx context.Context, pages [][]likes.Member) (map[int64]string, error) {
	var users []int64
	for _, page := range pages {
		for _, m := range page {
			users = append(users, int64(m.Edge.User))
		}
	}
	if !f.ids.Of(ids.Users) || len(users) == 0 {
		return map[int64]string{}, nil
	}
	return f.ids.Texts(ctx, users)
}

// blockedAmong returns the blocked users of the lists.
func blockedAmong(ctx context.Context, lists []list, blocked Blocked) (map[likes.UserID]bool, error) {
	var users []likes.UserID
	for _, l := range lists {
		for _, liker := range l.likers {
			users = append(users, liker.User)
		}
	}

	hidden := map[likes.UserID]bool{}
	for some := range slices.Chunk(users, likes.MaxPage) {
		out := make([]bool, len(some))
		if err := blocked(ctx, some, out); err != nil {
			return nil, err
		}
		for i, user := range some {
			if out[i] {
				hidden[user] = true
			}
		}
	}
	return hidden, nil
}
