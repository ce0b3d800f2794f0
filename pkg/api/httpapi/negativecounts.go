package httpapi

import "likectl/pkg/likes"

// maxCount is the value from which a count is treated as corrupt. It is far above any real count. It is also far below
// 2^63, so that a manually edited counter is detected before it overflows.
const maxCount = 1 << 62

// DriftObserver is an [Observer] that is also notified when a stored count is out of range.
type DriftObserver interface{ ImpossibleCount() }

var errImpossible = &problemError{
	kind:   likes.Errorf(likes.ErrUnavailable, "a stored count is negative or absurdly large; likectl reconcile recounts it"),
	detail: "the stored count of this item is damaged and is not served until it has been recounted",
}

// validCount reports whether a count is in the valid range. If it is not, the [DriftObserver] is notified.
func (a *API) validCount(n int64) bool {
	if n >= 0 && n < maxCount {
		return true
	}
	if o, ok := a.cfg.Observer.(DriftObserver); ok {
		o.ImpossibleCount()
	}
	return false
}
