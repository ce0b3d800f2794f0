package store

import (
	"context"
	"time"
)

// TopicTurns is a [CountLedger] whose edges two topics can share, one at a time.
type TopicTurns interface {
	// TakeTurn gives the turn to a topic that has a [Placement], and reports whether the topic has it now. The
	// current holder keeps the turn for at least the given duration. A change raises the database's epoch and
	// the other topics' lease epochs, which fences their prepared windows.
	TakeTurn(ctx context.Context, topic string, least time.Duration) (bool, error)
}
