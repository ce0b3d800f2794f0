package failover

import "likectl/pkg/store/postgres"

// evidence is the result of the polls so far. Each server behind the replica's address is held to it.
type evidence struct {
	// last is the primary's latest sighting, and reached the latest that the replica has replayed.
	last, reached sighting
	// floor is the WAL position that a server must have.
	floor int64
	// proven is the run of the server that was last seen to follow the primary up to the floor.
	proven int64
}

var errTrails = refuse("it trails its primary by more than visibility.cache")

// follows reports whether a server's WAL is the primary's. A copy that was started without recovery has the same identity
// and timeline, but writes its own.
func (e evidence) follows(server postgres.Standing) bool {
	return server.InRecovery || server.Started == e.last.Started
}

// check returns the reason to refuse a server. It ignores the timeline, so that a replica goes on answering once it is
// promoted. Reads call it concurrently, on a copy of e.
func (e evidence) check(server postgres.Standing) error {
	switch {
	case server.Database != e.last.Database:
		return refuse("it is not a standby of this database")
	case !e.follows(server) && server.Started != e.proven:
		return refuse("it is not in recovery, so it is a copy and not a standby")
	case server.Epoch < e.last.Epoch:
		return refuse("it has not caught up since its primary's last restart, restore or move of slots")
	case server.Erased < e.last.Erased:
		return refuse("it lacks the last erasure")
	case server.Place.Bytes < e.floor:
		return errTrails
	default:
		return nil
	}
}
