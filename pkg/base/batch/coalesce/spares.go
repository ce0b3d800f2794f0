package coalesce

import "time"

const (
	// overlapAfter is how long a batch waits before it may take a spare. A read that takes longer probably waits for a disk.
	overlapAfter = 500 * time.Microsecond
	// manyCallers is the number of callers from which a batch takes no spare. If that many arrive within overlapAfter, the
	// processors are the bottleneck, and smaller batches would lower the throughput.
	manyCallers = 8
)

// Spares limits the extra reads that may overlap slow ones. A statement reads its pages from disk one after another, so
// without spares every caller waits for the disk reads of all earlier callers.
//
// All Readers of one database share its Spares. The zero value has none.
type Spares struct{ semaphore chan struct{} }

// NewSpares returns Spares for n reads at a time, or none if n is not positive.
func NewSpares(n int) Spares {
	if n <= 0 {
		return Spares{}
	}
	return Spares{make(chan struct{}, n)}
}

// SpareSource is a database that has connections for overlapping reads.
type SpareSource interface{ SpareReads() Spares }

// SparesOf returns a database's Spares, or none if it is not a [SpareSource].
func SparesOf(database any) Spares {
	if source, ok := database.(SpareSource); ok {
		return source.SpareReads()
	}
	return Spares{}
}

// Overlap lets the Reader use spares. Call it before the first read.
func (r *Reader[K, V]) Overlap(spares Spares) *Reader[K, V] {
	r.spares = spares
	return r
}
