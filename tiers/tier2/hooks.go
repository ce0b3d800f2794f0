package tier2

import (
	"time"

	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/serving/writepath"
)

// Hooks are optional callbacks for metrics.
type Hooks struct {
	writepath.Hooks
	// Read is called for every call that asked for counts or edges.
	Read func(kind string, from Reads)
	// Degraded is called for n counts or edges that were not read, because the database was busy.
	Degraded func(kind string, n int)
	// CacheWritten is called after each request that leases or writes n cache entries.
	CacheWritten sharedcache.Observer
	// Drained is called after every pass over the dirty rows. A nil error means that the pass was complete.
	Drained func(rows int, took time.Duration, err error)
	// Spooled is called after n operations were spooled, and Replayed after n left the spool.
	Spooled, Replayed func(n int, err error)
}

// The values of the kind argument in Hooks.
const (
	Counters = "counters"
	Edges    = "edges"
)

// Reads counts a call's results by source.
type Reads struct {
	// The sources are the in-process cache (Local), Redis (Hit), the primary
	// (Miss), and the last known value (Stale). Failed results had no source.
	Local, Hit, Miss, Stale, Failed int
}

func (h *Hooks) read(kind string, r Reads) {
	if h.Read != nil {
		h.Read(kind, r)
	}
}

func (h *Hooks) degraded(kind string, n int) {
	if h.Degraded != nil && n > 0 {
		h.Degraded(kind, n)
	}
}
