package httpapi

import (
	"sync/atomic"
	"time"
)

// logThrottle limits logging to one line per second. During an outage every request
// fails, and 10,000 requests a second would write 3 MB of logs a second.
type logThrottle struct {
	until   atomic.Int64 // no line is logged before this time, in Unix nanoseconds
	skipped atomic.Int64
}

// allow reports whether to write a line now, and how many were left out since
// the last one.
func (q *logThrottle) allow(now time.Time) (skipped int64, ok bool) {
	until := q.until.Load()
	if now.UnixNano() < until || !q.until.CompareAndSwap(until, now.Add(time.Second).UnixNano()) {
		q.skipped.Add(1)
		return 0, false
	}
	return q.skipped.Swap(0), true
}
