package logtier

import (
	"context"
	"time"

	"likectl/pkg/batch"
	"likectl/pkg/likes"
)

// Hooks lets measurements out. A nil function is not called.
type Hooks struct {
	// Flushed is called after every request to the log with n operations.
	Flushed func(kind string, n int, took time.Duration, err error)
	// Waited is called for every operation's wait for a request to a database or the log,
	// with the call's context and when it was queued.
	Waited func(ctx context.Context, kind string, queued time.Time, f batch.Flight)
	// Answered is called with the mutations of every call that were acknowledged, and
	// their results. The slices change when it returns.
	Answered func(ms []likes.Mutation, results []likes.Result)
	// Read is called for every call that asked for counts or edges.
	Read func(kind string, from Reads)
	// Noted is called after every round of n notes of recent operations.
	Noted func(n, failed int, took time.Duration)
	// Spooled is called after every batch of n operations that was given to the spool
	// instead of the log, Replayed after every n that left it.
	Spooled, Replayed func(n int, err error)
	// Watched is called after each poll of the heartbeats, with the age of the
	// oldest relevant one.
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
type Reads struct{ Near, Hit, Miss, Stale, Failed int }

// count counts where a count came from, of a kind if it is not stale, and returns it.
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
