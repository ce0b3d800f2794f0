package store

import "time"

// Migration is one step in creating or upgrading a store's schema.
type Migration struct {
	Version int64
	// Name is the step's file name.
	Name string
	// AppliedAt is zero while the step is pending.
	AppliedAt time.Time
	// OldestCompatible is the oldest schema version whose release can run after this step, or 0 if the step does not say.
	OldestCompatible int64
}
