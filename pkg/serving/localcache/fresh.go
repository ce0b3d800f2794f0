package localcache

import (
	"cmp"
	"time"

	"likectl/pkg/likes"
)

// FreshFor checks a requested TTL against a maximum, and returns the TTL to use. Zero selects the maximum. It returns
// ErrInvalid if the TTL is negative or above the maximum.
func FreshFor(asked, most time.Duration) (time.Duration, error) {
	if asked < 0 || asked > most {
		return 0, likes.Errorf(likes.ErrInvalid, "in-process cache entries are fresh for %v: want at most %v", asked, most)
	}
	return cmp.Or(asked, most), nil
}
