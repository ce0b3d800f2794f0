package shard

import (
	"strconv"
	"strings"

	"likectl/pkg/likes"
)

// userRanges is how many ranges users are divided into: a user's range is the last three digits of
// the id, which a load balancer can route by.
const userRanges = 1000

// UserRanges are the users whose range is from First to Last.
type UserRanges struct{ First, Last int }

// ParseUserRanges reads a text such as "0-999" or "250-499".
func ParseUserRanges(text string) (r UserRanges, err error) {
	first, last, _ := strings.Cut(text, "-")
	if r.First, err = strconv.Atoi(first); err == nil {
		r.Last, err = strconv.Atoi(last)
	}
	if err != nil || r.First < 0 || r.First > r.Last || r.Last >= userRanges {
		return r, likes.Errorf(likes.ErrInvalid, "%q is no range of users, want FIRST-LAST within 0-%d", text, userRanges-1)
	}
	return r, nil
}

// Has reports whether a user is in the ranges.
func (r UserRanges) Has(user likes.UserID) bool {
	n := int(user % userRanges)
	return r.First <= n && n <= r.Last
}

// Share returns the fraction of all users that the ranges cover.
func (r UserRanges) Share() float64 { return float64(r.Last-r.First+1) / userRanges }
