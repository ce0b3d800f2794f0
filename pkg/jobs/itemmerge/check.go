package itemmerge

import (
	"context"
	"slices"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

var (
	errMergedElsewhere = likes.Errorf(likes.ErrInvalid, "the first item is already merged into another one; merge that one instead")
	errCycle           = likes.Errorf(likes.ErrInvalid, "another merge of these items runs in the opposite direction")
)

// check validates a merge and returns the item to merge into. If the source was already merged, check returns the
// target recorded by that merge.
func (s Stores) check(ctx context.Context, r Request) (into likes.Item, err error) {
	refuse := func(why string) (likes.Item, error) { return likes.Item{}, likes.Errorf(likes.ErrInvalid, "%s", why) }
	if r.From.Validate() != nil || r.Into.Validate() != nil || r.From == r.Into {
		return refuse("a merge needs two different items")
	}

	source, err := s.state(ctx, r.From)
	if err != nil {
		return into, err
	}
	if source.merged() {
		if source.into != r.Into {
			path, err := s.follow(ctx, r.From)
			if err != nil {
				return into, err
			}
			if !slices.Contains(path, r.Into) {
				return into, errMergedElsewhere
			}
		}
		return source.into, nil
	}

	target, err := s.state(ctx, r.Into)
	switch {
	case err != nil:
		return into, err
	case target.State == visibility.Deleted || target.merged():
		return refuse("the item to merge into is deleted, or has itself been merged; restore it with PUT /v1/items if it is the right one")
	case s.Registered && !target.Known:
		return refuse("the item to merge into is not registered; check its id, or register it with PUT /v1/items")
	case s.OwnerOnlyLikers && target.Owner != 0 && target.Owner != source.Owner:
		return refuse("the merge would show the first item's owner-only likers (likers.owner) to another owner; " +
			"first give both items the same owner with PUT /v1/items")
	case exposes(source.Facts, target.Facts):
		return refuse("the merge would show the first item's likes to users who may not see them; " +
			"first give both items the same owner, visibility, state and counts with PUT /v1/items")
	}
	return r.Into, nil
}

// exposes reports whether a merge would show an item's likers to users who cannot see them now. A deleted source
// is judged as if it were live, because duplicates are often deleted before they are merged.
func exposes(from, into visibility.Facts) bool {
	switch {
	case into.State == visibility.Hidden:
		return false
	case from.State == visibility.Hidden:
		return true
	case from.Level <= visibility.Public && !from.HideCounts:
		return false
	default:
		return into.Owner != from.Owner || into.Level < from.Level || from.HideCounts && !into.HideCounts
	}
}
