package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// InstanceIDs is how many ids of instances a region has: 9 of the bits of a clock.
const InstanceIDs = 1 << 9

// InstanceAsk is how a process says that it lives and wants an id of its own.
type InstanceAsk struct {
	// Holder is the caller, by a name that no other process has or had.
	Holder string
	// Life is how long the id stays the holder's without another call, and Rest how long
	// it is nobody's after that, both by the store's clock: clocks that its last holder
	// has issued may be that far ahead.
	Life, Rest time.Duration
}

// Check returns ErrInvalid unless a holder is named, and a life.
func (ask InstanceAsk) Check() error {
	if ask.Holder == "" || ask.Life <= 0 || ask.Rest < 0 {
		return likes.Errorf(likes.ErrInvalid, "an instance id for %q for %v, then nobody's for %v; nothing was changed", ask.Holder, ask.Life, ask.Rest)
	}
	return nil
}

// Instances gives out the ids that the clocks of instances carry, each to one holder at a
// time: two instances with one id could give two operations on an edge the same clock, and
// of these the later one would be lost.
type Instances interface {
	// LeaseInstance returns the holder's id, 0 to InstanceIDs-1: the one that it has, or
	// else one that was nobody's for longest, never used ones first. ErrOverloaded if
	// there is none. After ErrUncertain it may be the holder's, and the next call tells.
	LeaseInstance(ctx context.Context, ask InstanceAsk) (id uint16, err error)
	// LeaveInstance gives the holder's id back; it is nobody's for its Rest all the same.
	LeaveInstance(ctx context.Context, holder string) error
}

// ErrNoInstance says that all ids are somebody's.
func ErrNoInstance() error {
	return likes.Errorf(likes.ErrOverloaded, "all %d instance ids are held by running or recently stopped instances; nothing was changed: start fewer, or wait until the "+
		"leases expire (table likectl_instances)", InstanceIDs)
}
