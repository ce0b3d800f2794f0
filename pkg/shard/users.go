package shard

import (
	"strconv"
	"strings"

	"likectl/pkg/likes"
)

// userRanges is the number of groups into which users are divided. The last three digits of a user's id select the
// group, so that a load balancer can route by them.
const userRanges = 1000

// UserRanges selects the users whose id modulo 1000 is between First and Last, inclusive.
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
