package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// InstanceIDs is the number of instance ids per region. An id takes 9 bits of a [likes.Clock].
const InstanceIDs = 1 << 9

// InstanceAsk is a request to acquire or renew the lease on an instance id.
type InstanceAsk struct {
	// Holder is the calling process's name, which must never be reused.
	Holder string
	// TTL is the lease TTL. Rest is how long the id stays unassigned after the lease ends. The last holder may have
	// issued timestamps up to Rest in the future, and the pause keeps the next holder from issuing the same timestamps.
	// Both durations are measured by the store's clock.
	TTL, Rest time.Duration
	// NoRegions means that the service has no regions, so the region bits of a [likes.Clock] are free. A store that has
	// run out of ids may then use these bits to assign ids up to [likes.MaxInstance].
	NoRegions bool
}

// Check returns ErrInvalid if Holder is empty or a duration is out of range.
func (ask InstanceAsk) Check() error {
	if ask.Holder == "" || ask.TTL <= 0 || ask.Rest < 0 {
		return likes.Errorf(likes.ErrInvalid, "an instance id for %q for %v, then nobody's for %v; nothing was changed", ask.Holder, ask.TTL, ask.Rest)
	}
	return nil
}

// Instances leases each instance id to one process at a time. Two instances
// with the same id could give two operations on an edge the same clock, and the
// later operation would be lost.
type Instances interface {
	// LeaseInstance renews the lease on the holder's id. If the holder has no id, it assigns the id that has been
	// unused for longest. Ids range from 0 to InstanceIDs-1, unless NoRegions is set. It returns ErrOverloaded if no id
	// is free. After ErrUncertain, call it again to learn the result.
	LeaseInstance(ctx context.Context, ask InstanceAsk) (id uint16, err error)
	// LeaveInstance releases the holder's id. The id then stays unassigned for [InstanceAsk.Rest].
	LeaveInstance(ctx context.Context, holder string) error
}

// ErrNoInstance returns the error for when all instance ids are taken.
func ErrNoInstance() error {
	return likes.Errorf(likes.ErrOverloaded, "all instance ids (%d in a region, 4096 without regions) are held by running or recently stopped instances; nothing was changed: start fewer, or wait until the "+
		"leases expire (table likectl_instances)", InstanceIDs)
}
