package tier3

import (
	"time"

	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// AggregatorHooks are optional callbacks for metrics. They may be called concurrently. Their cluster argument is the
// number of the database.
type AggregatorHooks struct {
	// Leased is called after each lease request, with the number of leases held.
	Leased func(database, shares int, err error)
	// Window is called after every try to commit a window.
	Window func(database int, w WindowStats, took time.Duration, err error)
	// Published is called after each attempt to update n counters in the cache.
	Published func(database, n, failed int, took time.Duration)
	// Drained is called after each scan of the dirty rows. A nil error means that the scan was complete.
	Drained func(database, rows int, took time.Duration, err error)
	// ReadFailed is called after each failed read of the log, which is then
	// retried.
	ReadFailed func(database, partition int, err error)
	// DeadLetter is called after each attempt to dead-letter a record. Failed attempts are retried.
	DeadLetter func(database, partition int, offset int64, reason, err error)
	// OutOfLog is called when unapplied records are missing from the log. Data
	// may be lost, so an operator should be alerted.
	OutOfLog func(database int, what *store.OutOfLogError)
	// Regained is called when a database's slot assignments are restored after a failover or restore lost them. An
	// operator should check the data in those slots.
	Regained func(database int, slots shard.Set)
}

// WindowStats summarizes one window.
type WindowStats struct {
	// Events is the number of log records. Writes and Adds are the numbers of edge writes and tally events that remain
	// after duplicates are merged. Applied is how many of these were new to the database. Partitions is the number of
	// partitions involved.
	Events, Writes, Adds, Applied, Partitions int
}

func (h *AggregatorHooks) leased(database, leases int, err error) {
	if h.Leased != nil {
		h.Leased(database, leases, err)
	}
}

func (h *AggregatorHooks) window(database int, w WindowStats, began time.Time, err error) {
	if h.Window != nil {
		h.Window(database, w, time.Since(began), err)
	}
}

func (h *AggregatorHooks) published(database, n, failed int, began time.Time) {
	if h.Published != nil {
		h.Published(database, n, failed, time.Since(began))
	}
}

func (h *AggregatorHooks) drained(database, rows int, began time.Time, err error) {
	if h.Drained != nil {
		h.Drained(database, rows, time.Since(began), err)
	}
}

func (h *AggregatorHooks) readFailed(database, partition int, err error) {
	if h.ReadFailed != nil {
		h.ReadFailed(database, partition, err)
	}
}

func (h *AggregatorHooks) deadLetter(database, partition int, offset int64, reason, err error) {
	if h.DeadLetter != nil {
		h.DeadLetter(database, partition, offset, reason, err)
	}
}

func (h *AggregatorHooks) outOfLog(database int, what *store.OutOfLogError) {
	if h.OutOfLog != nil {
		h.OutOfLog(database, what)
	}
}

func (h *AggregatorHooks) regained(database int, slots shard.Set) {
	if h.Regained != nil {
		h.Regained(database, slots)
	}
}
