package store

import "context"

// WriteProber checks that a store accepts writes. Reads may still work when the
// disk is full or the server is read-only.
type WriteProber interface {
	// ProbeWrite durably commits a write with no visible effect. It fails with
	// ErrUnavailable.
	ProbeWrite(ctx context.Context) error
}
