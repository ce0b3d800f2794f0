package ingest

import (
	"io"
)

// ReadUsers is like [ReadUsersWith], but detects the layout.
//
// Deprecated: use [ReadUsersWith].
func ReadUsers(r io.Reader, limit int, skip bool) (Users, error) {
	return ReadUsersWith(r, Layout{}, limit, skip)
}
