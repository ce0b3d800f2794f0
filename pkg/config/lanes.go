package config

import "likectl/pkg/base/batch"

// readConnections is how many connections the lanes leave to the reads, if they have their fewest.
const readConnections = 4

// Lanes returns the most transactions of likes in each database: write.lanes, or from tier 3 on aggregate.lanes, as far as
// postgres.max_conns allows.
func (c Config) Lanes() int {
	limit := c.Write.Lanes
	if c.Needs().Log {
		limit = c.Aggregate.Lanes
	}
	spare := c.Postgres.MaxConns - c.Replay.Lanes - c.Tally.Lanes - readConnections
	return min(limit, max(spare, batch.FewestLanes))
}

// Writers returns how many connections to each database are kept for writes.
func (c Config) Writers() int { return c.Lanes() + c.Replay.Lanes + c.Tally.Lanes }
