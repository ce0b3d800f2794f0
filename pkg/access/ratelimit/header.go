package ratelimit

import (
	"strconv"
	"time"
)

// Seconds rounds d up to whole seconds, so that a client does not retry too
// early.
func Seconds(d time.Duration) int { return int((d + time.Second - 1) / time.Second) }

// policyName returns the name of a limit in HTTP headers. For example, "like-60" is the limit on likes per 60 s.
func policyName(bucket string, l Limit) string {
	return bucket + "-" + strconv.Itoa(Seconds(l.Window))
}

// policyOf formats the value of the RateLimit-Policy header, such as "like-60";q=100;w=60.
func policyOf(windows []*window) string {
	var b []byte
	for i, w := range windows {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = append(append(append(b, '"'), w.name...), `";q=`...)
		b = strconv.AppendInt(b, int64(w.Max), 10)
		b = strconv.AppendInt(append(b, ";w="...), int64(Seconds(w.Window)), 10)
	}
	return string(b)
}

// Policy returns the value of the RateLimit-Policy header (draft-ietf-httpapi-ratelimit-headers). Each entry gives
// a quota q for a window of w seconds.
func (d *Decision) Policy() string { return d.policy }

// AppendStatus appends the value of the RateLimit header to b. In each entry, r is the remaining quota, and t is
// the number of seconds until the quota is full again. For a limit that rejected the call, t is the wait until the
// next call is allowed.
func (d *Decision) AppendStatus(b []byte) []byte {
	for i, w := range d.windows[:d.n] {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = append(append(append(b, '"'), w.name...), `";r=`...)
		b = strconv.AppendInt(b, int64(w.remaining), 10)
		b = strconv.AppendInt(append(b, ";t="...), int64(Seconds(w.reset)), 10)
	}
	return b
}
