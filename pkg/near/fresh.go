package near

import (
	"cmp"
	"time"

	"likectl/pkg/likes"
)

// FreshFor validates a TTL. Zero selects the maximum, most. A negative or
// larger value is ErrInvalid.
func FreshFor(asked, most time.Duration) (time.Duration, error) {
	if asked < 0 || asked > most {
		return 0, likes.Errorf(likes.ErrInvalid, "in-process cache entries are fresh for %v: want at most %v", asked, most)
	}
	return cmp.Or(asked, most), nil
}
