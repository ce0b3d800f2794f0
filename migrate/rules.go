package migrate

import (
	"context"
	"slices"

	"likectl/pkg/store/profile"
)

// Rules describe what target files mean for a service's rules. A target's restrictions stay in the migration's record
// for as long as a rollback is possible, so a rollback has nothing to undo in the store's profile.
type Rules struct {
	// Added is the policy of the latest migration's target file.
	Added profile.Policy `json:"added,omitzero"`
	// Target is that file, if there was one.
	Target TargetFile `json:"target,omitzero"`
	// Partial lists the target files, also of earlier migrations, that lacked some of the service's rules.
	Partial []TargetFile `json:"partial,omitempty"`
}

// TargetFile recognizes a target file when a server is started with it.
type TargetFile struct {
	Path string `json:"path"`
	// Side names the tier and the topic, by which a copy of the file is recognized.
	Side string `json:"side"`
	// Digest identifies the rules in the file.
	Digest string `json:"digest"`
}

// Is reports whether other is the same file or a copy, and has the same rules.
func (f TargetFile) Is(other TargetFile) bool {
	return f.Digest != "" && f.Digest == other.Digest && (f.Path == other.Path || f.Side == other.Side)
}

// IsDestination reports whether side is the one that the operator asked for, as opposed to the source or a tier on the way.
func (r *Record) IsDestination(side Side) bool {
	return r.Exists() && !r.Returning && r.isLastMove() && side.Same(r.Side(Target))
}

// Committed reports whether the migration has reached its destination and can no longer be rolled back.
func (r *Record) Committed() bool {
	return (r.Step == Closing || r.Step == Finished) && !r.Returning && r.isLastMove()
}

// ForgetEditedTarget makes a target file an ordinary configuration once a server has started with other rules in it. The
// operator can then lift a rule by deleting it, even if the file is left as it was at the migration.
func ForgetEditedTarget(ctx context.Context, reg Registry, now TargetFile) error {
	edited := func(f TargetFile) bool { return f.Path == now.Path && f.Digest != now.Digest }
	r, err := Load(ctx, reg)
	if err != nil || r.Rules == nil || now.Digest == "" || !slices.ContainsFunc(r.Rules.Partial, edited) {
		return err
	}
	return update(ctx, reg, func(r *Record) error {
		if r.Rules != nil {
			r.Rules.Partial = slices.DeleteFunc(r.Rules.Partial, edited)
		}
		return nil
	})
}
