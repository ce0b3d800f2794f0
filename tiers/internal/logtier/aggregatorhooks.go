package logtier

import (
	"time"

	"likectl/pkg/shard"
	"likectl/pkg/store"
)

// AggregatorHooks lets measurements out. A nil function is not called. They are called
// from several goroutines, and cluster is always the number of the database.
type AggregatorHooks struct {
	// Leased is called after every call for leases; shares is how many are held.
	Leased func(cluster, shares int, err error)
	// Window is called after every try to commit a window.
	Window func(cluster int, w WindowStats, took time.Duration, err error)
	// Published is called after every offer of n counters to the cache.
	Published func(cluster, n, failed int, took time.Duration)
	// Beaten is called after every sign of life for n partitions.
	Beaten func(cluster, n int, err error)
	// Drained is called after every pass over the rows of changes that did not come
	// through the log; without an error it was complete.
	Drained func(cluster, rows int, took time.Duration, err error)
	// ReadFailed is called after every failed look at the log. It is repeated.
	ReadFailed func(cluster, partition int, err error)
	// DeadLetter is called for every record that is set aside, and for every failed try
	// to do so, which is repeated.
	DeadLetter func(cluster, partition int, offset int64, reason, err error)
	// OutOfLog is called when records that were to be applied are not in the log: then
	// data may be lost, and somebody has to be told.
	OutOfLog func(cluster int, what *store.OutOfLogError)
	// Regained is called when a database that had forgotten that it has some slots has them
	// again: it has lost commits, or an older backup was put back, and somebody has to see
	// whether all is there.
	Regained func(cluster int, slots shard.Set)
}

// WindowStats says what was in a window.
type WindowStats struct {
	// Events is how many records it applied, Writes and Adds how many edges and events
	// of tallies those were about, Applied how many of these were new, Partitions of how
	// many partitions.
	Events, Writes, Adds, Applied, Partitions int
}

func (h *AggregatorHooks) leased(cluster, shares int, err error) {
	if h.Leased != nil {
		h.Leased(cluster, shares, err)
	}
}

func (h *AggregatorHooks) window(cluster int, w WindowStats, began time.Time, err error) {
	if h.Window != nil {
		h.Window(cluster, w, time.Since(began), err)
	}
}

func (h *AggregatorHooks) published(cluster, n, failed int, began time.Time) {
	if h.Published != nil {
		h.Published(cluster, n, failed, time.Since(began))
	}
}

func (h *AggregatorHooks) beaten(cluster, n int, err error) {
	if h.Beaten != nil {
		h.Beaten(cluster, n, err)
	}
}

func (h *AggregatorHooks) drained(cluster, rows int, began time.Time, err error) {
	if h.Drained != nil {
		h.Drained(cluster, rows, time.Since(began), err)
	}
}

func (h *AggregatorHooks) readFailed(cluster, partition int, err error) {
	if h.ReadFailed != nil {
		h.ReadFailed(cluster, partition, err)
	}
}

func (h *AggregatorHooks) deadLetter(cluster, partition int, offset int64, reason, err error) {
	if h.DeadLetter != nil {
		h.DeadLetter(cluster, partition, offset, reason, err)
	}
}

func (h *AggregatorHooks) outOfLog(cluster int, what *store.OutOfLogError) {
	if h.OutOfLog != nil {
		h.OutOfLog(cluster, what)
	}
}

func (h *AggregatorHooks) regained(cluster int, slots shard.Set) {
	if h.Regained != nil {
		h.Regained(cluster, slots)
	}
}
