package tables

import "context"

// Streamer is a [Reader] that has a cheaper way to read a whole table than key by key.
type Streamer interface {
	Stream(ctx context.Context, t *Table, f func([]Row) error) error
}

// Stream is like [Walk], but keeps the key order only where that is affordable. The rows may be from a snapshot that is taken
// during the call.
func Stream(ctx context.Context, r Reader, t *Table, f func([]Row) error) error {
	if s, ok := r.(Streamer); ok {
		return s.Stream(ctx, t, f)
	}
	return Walk(ctx, r, t, f)
}
