package tier3

import (
	"context"
	"time"

	"likectl/pkg/base/batch"
	"likectl/pkg/likes"
)

// Hooks are optional callbacks for metrics.
type Hooks struct {
	// Flushed is called after each append request to the log. n is the number of operations in the request.
	Flushed func(kind string, n int, took time.Duration, err error)
	// Waited is called each time an operation has waited for a request to a database or the log. It
	// receives the call's context and the time at which the operation was queued.
	Waited func(ctx context.Context, kind string, queued time.Time, f batch.Flight)
	// Answered is called with each call's mutations that were acknowledged, or refused because their user is erased, and
	// with their results. It must not retain the slices.
	Answered func(ms []likes.Mutation, results []likes.Result)
	// Read is called for every call that asked for counts or edges.
	Read func(kind string, from Reads)
	// Degraded is called for n counts or edges that were not read, because the database was busy.
	Degraded func(kind string, n int)
	// Noted is called after n recent operations were written to the cache.
	Noted func(n, failed int, took time.Duration)
	// Spooled is called after n operations were spooled, and Replayed after n left the spool.
	Spooled, Replayed func(n int, err error)
	// Watched is called after each poll of the heartbeats. It receives the age of the oldest heartbeat that reads depend
	// on.
	Watched func(age time.Duration, err error)
}

// The values of the kind argument in Hooks.
const (
	Snapshots = "snapshot"
	Appends   = "append"
	Counters  = "counters"
	Edges     = "edges"
)

// Reads counts a call's results by source: the in-process cache (Near), Redis
// (Hit), a database (Miss), or none (Failed). Stale counts results from any
// source that are older than the contract allows.
type Reads struct{ Local, Hit, Miss, Stale, Failed int }

// count records a result under the given source, or as stale, and returns it.
func (r *Reads) count(kind *int, c likes.Count) likes.Count {
	if c.Source == likes.FromStale {
		kind = &r.Stale
	}
	*kind++
	return c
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
