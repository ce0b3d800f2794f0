package store

import (
	"context"
	"time"
)

// TopicTurns is a [CountLedger] that lets two topics share the same edges. The topics take turns: only the topic that
// has the turn may change edges.
type TopicTurns interface {
	// TakeTurn tries to give the turn to a topic that has a [Placement], and reports whether the topic has the turn
	// now. The current holder keeps the turn for at least the given duration. A handover raises the database's epoch.
	// It also raises the lease epochs of the other topics, so any window already prepared for those topics is rejected.
	TakeTurn(ctx context.Context, topic string, least time.Duration) (bool, error)
}
