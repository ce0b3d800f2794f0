package listing

import (
	"slices"
	"time"

	"likectl/pkg/likes"
)

// newestThenUndated is like [Newest], but sorts undated members last.
func newestThenUndated(a, b likes.Member) int {
	switch {
	case a.Dated() == b.Dated():
		return Newest(a, b)
	case a.Dated():
		return -1
	default:
		return 1
	}
}

// UndatedLast returns a page of likes, newest first, followed by the likes whose time is unknown. The read function
// must return likes in the order of [Newest]. That order puts the undated likes in the middle, because they are
// stored with a placeholder time in the first second of 2020.
func UndatedLast(after likes.Member, limit int, read func(after likes.Member, limit int) ([]likes.Member, error)) (page []likes.Member, err error) {
	endOfUndated := likes.Member{LikedAt: likes.Undated()}
	startOfUndated := likes.Member{LikedAt: likes.Undated().Truncate(time.Second).Add(time.Second)}
	// take appends consecutive members to the page: either dated or undated ones, as requested. It reports whether
	// it stopped at a member of the other kind.
	take := func(after likes.Member, dated bool) bool {
		var run []likes.Member
		if err == nil && len(page) < limit {
			run, err = read(after, limit-len(page))
		}
		end := slices.IndexFunc(run, func(m likes.Member) bool { return m.Dated() != dated })
		if end >= 0 {
			run = run[:end]
		}
		page = append(page, run...)
		return end >= 0
	}
	switch reachedOthers := take(after, after.Dated()); {
	case !after.Dated():
	case reachedOthers:
		take(endOfUndated, true)
		take(startOfUndated, false)
	case after.LikedAt.Before(endOfUndated.LikedAt):
		take(startOfUndated, false)
	}
	return page, err
}
