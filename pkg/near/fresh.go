package near

import (
	"cmp"
	"time"

	"likectl/pkg/likes"
)

// FreshFor returns how long values may be answers: as long as is asked for, or the most
// that a contract allows if that is 0. ErrInvalid if it is longer, or below 0.
func FreshFor(asked, most time.Duration) (time.Duration, error) {
	if asked < 0 || asked > most {
		return 0, likes.Errorf(likes.ErrInvalid, "in-process cache entries are fresh for %v: want at most %v", asked, most)
	}
	return cmp.Or(asked, most), nil
}
