package migrate

import "likectl/pkg/store/sqlstore/profile"

// Rules describe what a target file means for a service's rules. A target's restrictions stay in the migration's record
// for as long as a rollback is possible, so a rollback has nothing to undo in the store's profile.
type Rules struct {
	// Added is the policy of the latest migration's target file.
	Added profile.Policy `json:"added,omitzero"`
}

// IsDestination reports whether side is the one that the operator asked for, as opposed to the source or a tier on the way.
func (r *Record) IsDestination(side Side) bool {
	return r.Exists() && !r.Returning && r.isLastMove() && side.Same(r.Side(Target))
}

// Committed reports whether the migration has reached its destination and can no longer be rolled back.
func (r *Record) Committed() bool {
	return (r.Step == Closing || r.Step == Finished) && !r.Returning && r.isLastMove()
}
