package likectl

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"math"

	"likectl/pkg/likes"
)

// defaultPage is the size of a page without a limit.
const defaultPage = 100

// ListOptions select a part of a list of likers or of liked items.
type ListOptions struct {
	// Counter defaults to "likes".
	Counter string
	// Latest puts the newest like first.
	Latest bool
	// Limit is the most entries to return. Without it, a loop gets the whole list, and a [Page] has up to 100.
	Limit int
	// Cursor continues the list after an earlier [Page], which must have had the same Counter and Latest.
	Cursor string
}

// Page is a part of a list.
type Page[T any] struct {
	Entries []T
	// Next is the Cursor of the following page, or "" at the end of the list.
	Next string
}

// list requests one page of a list. It adds its own fields to those that all lists share.
type list[T any] func(ctx context.Context, shared fields) (Page[T], error)

// responses requests pages until the list or the limit ends. It asks for no entry beyond the limit, so that the last
// cursor skips none. Later pages are as large as possible, because the server may scan a whole list for each.
func (l list[T]) responses(ctx context.Context, o ListOptions) iter.Seq2[Page[T], error] {
	return func(yield func(Page[T], error) bool) {
		if o.Limit < 0 {
			yield(Page[T]{}, likes.Errorf(ErrInvalid, "Limit is %d, want at least 1; nothing was sent", o.Limit))
			return
		}
		f := fields{"counter": o.Counter, "cursor": o.Cursor, "limit": min(cmp.Or(o.Limit, defaultPage), likes.MaxPage)}
		if o.Latest {
			f["order"] = "latest"
		}

		left := cmp.Or(o.Limit, math.MaxInt)
		for {
			page, err := l(ctx, maps.Clone(f))
			left -= len(page.Entries)
			if !yield(page, err) || err != nil || page.Next == "" || left <= 0 {
				return
			}
			f["cursor"] = page.Next
			f["limit"] = min(left, likes.MaxPage)
		}
	}
}

// entries yields each entry, and ends after an error.
func (l list[T]) entries(ctx context.Context, o ListOptions) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for page, err := range l.responses(ctx, o) {
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, entry := range page.Entries {
				if !yield(entry, nil) {
					return
				}
			}
		}
	}
}

// page returns a page that is full unless the list ends. A single response can be shorter.
func (l list[T]) page(ctx context.Context, o ListOptions) (Page[T], error) {
	o.Limit = cmp.Or(o.Limit, defaultPage)
	var whole Page[T]
	for part, err := range l.responses(ctx, o) {
		if err != nil {
			return Page[T]{}, err
		}
		whole.Entries = append(whole.Entries, part.Entries...)
		whole.Next = part.Next
	}
	return whole, nil
}
