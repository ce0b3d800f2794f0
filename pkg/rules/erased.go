package rules

import (
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// ErasedUsers is a copy of the erased users' hashes, for use while the database is down. A share
// is stored without its user, so it cannot be dropped later as a like is.
type ErasedUsers struct {
	prefixes atomic.Pointer[[]uint64] // ascending
}

// Has reports whether the user was erased when the copy was last read.
func (e *ErasedUsers) Has(user store.UserHash) (found bool) {
	if prefixes := e.prefixes.Load(); prefixes != nil {
		_, found = slices.BinarySearch(*prefixes, binary.BigEndian.Uint64(user[:]))
	}
	return found
}

// Follow reloads the copy periodically until the context ends.
func (e *ErasedUsers) Follow(ctx context.Context, db tables.Reader) {
	// The pause grows with the table, so that an instance reads at most 5,000 rows a second.
	const minPause, pausePerRow = 2 * time.Second, 200 * time.Microsecond
	for pause := time.Duration(0); retry.Sleep(ctx, pause) == nil; {
		var prefixes []uint64
		err := tables.Walk(ctx, db, tables.Erasures, func(rows []tables.Row) error {
			for _, r := range rows {
				prefixes = append(prefixes, binary.BigEndian.Uint64([]byte(r.Bytes)))
			}
			return nil
		})
		if pause = max(minPause, time.Duration(len(prefixes))*pausePerRow); err == nil {
			e.prefixes.Store(&prefixes)
		}
	}
}
