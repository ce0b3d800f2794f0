package store

import (
	"context"
	"time"
)

// TopicTurns is a [CountLedger] whose edges two topics can share, one at a time.
type TopicTurns interface {
	// TakeTurn gives the turn to a topic that has a [Placement], unless another has had it for less
	// than least, and reports whether the topic has it now. A change raises the database's epoch and
	// the lease epochs of all other topics, which fences the windows that they have prepared.
	TakeTurn(ctx context.Context, topic string, least time.Duration) (bool, error)
}
