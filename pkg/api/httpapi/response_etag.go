package httpapi

import (
	"net/http"
	"strconv"
	"strings"
)

// etag returns the entity tag of an item's counts. It is weak (RFC 9110, 8.8.1),
// because responses with the same counts are equivalent but differ in as_of.
func (t *totals) etag(item int) string {
	b := append(make([]byte, 0, 32), `W/"`...)
	for i := range t.counters {
		if i > 0 {
			b = append(b, '-')
		}
		b = strconv.AppendInt(b, t.Count(item, i), 10)
	}
	return string(append(b, '"'))
}

// unchanged turns the response into a 304 if If-None-Match matches its entity
// tag, by weak comparison (RFC 9110, 13.1.2).
func (c *call) unchanged() bool {
	for _, list := range c.r.Header["If-None-Match"] {
		for tag := range strings.SplitSeq(list, ",") { // our tags have no commas
			tag = strings.TrimSpace(tag)
			if tag == "*" || strings.TrimPrefix(tag, "W/") == c.etag[len("W/"):] {
				c.status = http.StatusNotModified
				return true
			}
		}
	}
	return false
}
