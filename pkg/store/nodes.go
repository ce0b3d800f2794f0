package store

import (
	"context"
	"math"
	"time"
)

// Nodes is a backend that goes on while some of its nodes are down.
type Nodes interface {
	// ProbeNodes checks every node, and fails only if none can serve. Calls to a node that keeps failing this check are
	// refused at once, and open no circuit breaker.
	ProbeNodes(ctx context.Context) error
	// NodesDown returns the names of those nodes, and since when they are down. A name has no address in it.
	NodesDown() map[string]time.Time
}

// UnknownEnd is the end of a partition whose leader has not answered. No offset reaches it, so it proves no progress.
const UnknownEnd = math.MaxInt64

// Brokers is a [Log] whose partitions are divided among nodes.
type Brokers interface {
	Nodes
	// ReachableBounds is like [Log.Bounds], but fails only if no partition answers. The others get UnknownEnd.
	ReachableBounds(ctx context.Context) ([]LogBounds, error)
}
