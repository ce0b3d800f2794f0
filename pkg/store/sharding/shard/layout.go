package shard

import (
	"encoding/binary"
	"math/bits"

	"likectl/pkg/likes"
)

// MaxStripes is the maximum of [Layout.Stripes].
const MaxStripes = 64

// MaxPartitions is the maximum number of partitions in a layout with stripes.
const MaxPartitions = 4096

// Layout maps edges to log partitions. The item's slot selects a group of partitions. The user id selects one
// partition in that group, called a stripe. An item's likes are thus spread over several partitions, but each edge
// always uses the same partition. A topic's layout must never change, because stored data depends on it.
type Layout struct {
	Partitions int
	// Stripes is 0 at tier 3, where each item uses a single partition.
	Stripes int
}

// Check returns ErrInvalid unless Partitions and Stripes are powers of two within their limits. Partitions divided
// by Stripes must be between 1 and [Slots]. Stripes may also be 0.
func (l Layout) Check() error {
	if l.Stripes == 0 {
		return CheckPartitions(l.Partitions)
	}
	if err := CheckTopic(l.Partitions); err != nil {
		return err
	}
	if n := l.Stripes; n < 0 || n > min(MaxStripes, l.Partitions) || n&(n-1) != 0 {
		return likes.Errorf(likes.ErrInvalid, "%d stripes, want a power of two from 1 to %d, and at most the %d partitions", n, MaxStripes, l.Partitions)
	}
	if l.Groups() > Slots {
		return likes.Errorf(likes.ErrInvalid, "%d stripes allow at most %d partitions, not %d", l.Stripes, l.Stripes*Slots, l.Partitions)
	}
	return nil
}

// CheckTopic returns ErrInvalid unless the partition count is valid for some layout.
func CheckTopic(partitions int) error {
	if n := partitions; n < 1 || n > MaxPartitions || n&(n-1) != 0 {
		return likes.Errorf(likes.ErrInvalid, "%d partitions, want a power of two from 1 to %d, or to %d from tier 4 on", n, Slots, MaxPartitions)
	}
	return nil
}

// Groups returns the number of partition groups. With n groups, group g consists of the partitions g, g+n, g+2n
// and so on.
func (l Layout) Groups() int { return l.Partitions / max(1, l.Stripes) }

// Group returns the number of an item's partition group. It is also the number of the first partition in that
// group.
func (l Layout) Group(item likes.Item) int { return Partition(item, l.Groups()) }

// GroupOf returns the group of a partition.
func (l Layout) GroupOf(partition int) int { return partition % l.Groups() }

// StripeOf returns the stripe of a partition.
func (l Layout) StripeOf(partition int) int { return partition / l.Groups() }

// At returns the partition that holds the given stripe of an item.
func (l Layout) At(item likes.Item, stripe int) int { return l.Group(item) + stripe*l.Groups() }

// Partition returns the partition of an edge. For views and shares, it returns the partition of the item's stripe
// 0.
func (l Layout) Partition(e likes.Edge) int {
	if !e.Counter.IsSet() {
		return l.Group(e.Item)
	}
	return l.At(e.Item, Stripe(e.User, l.Stripes))
}

// EventPartition returns the partition for a view or share. It hashes the event id, to spread an item's events
// over all of its stripes.
func (l Layout) EventPartition(item likes.Item, id likes.EventID) int {
	h := binary.BigEndian.Uint64(id[:])*golden ^ binary.BigEndian.Uint64(id[8:])
	return l.At(item, Spread(h^h>>32, l.Stripes))
}

// Accepts reports whether a record for the edge belongs in the given partition. Views and shares need no order, so
// they may be in any stripe of their item.
func (l Layout) Accepts(partition int, e likes.Edge) bool {
	return l.Partition(e) == partition || l.Stripes > 0 && !e.Counter.IsSet() && l.GroupOf(partition) == l.Group(e.Item)
}

// Aligned is like [Even], but tries to put all slots of a partition group in the same database, for any number of
// groups. Each database then needs only a part of the log's partitions.
func Aligned(n int) (m Map, err error) {
	even, err := Even(n)
	for s := range m {
		m[s] = even[bits.Reverse8(uint8(s))]
	}
	return m, err
}

// Holds reports whether a database owns any slot of a partition.
func (l Layout) Holds(m *Map, database, partition int) bool {
	return m.Holds(database, l.GroupOf(partition), l.Groups())
}

// Stripe maps a user to one of n stripes. User 0 maps to stripe 0. Stored data depends on this function, so it
// must never change.
func Stripe(user likes.UserID, n int) int {
	h := uint64(user) * golden //nolint:gosec // overflow is harmless in a hash
	return Spread(h^h>>32, n)
}
