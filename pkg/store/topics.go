package store

import (
	"context"
	"time"
)

// TopicTurns is a [CountLedger] that lets two log topics share the same edges. Only one topic at a time may change the
// edges. This exclusive right is called the turn.
type TopicTurns interface {
	// TakeTurn requests the exclusive right to change edges (the turn) for a topic, and reports whether the topic has it
	// now. The topic must have a [Placement]. The current holder keeps the turn for at least the given duration.
	//
	// When the turn passes to another topic, the database's epoch increases. The lease epochs of all remaining topics
	// increase too, so that the database rejects any window already prepared for them.
	TakeTurn(ctx context.Context, topic string, least time.Duration) (bool, error)
}
