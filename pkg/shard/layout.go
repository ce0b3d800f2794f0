package shard

import (
	"encoding/binary"
	"math/bits"

	"likectl/pkg/likes"
)

// MaxStripes limits a layout's stripe count.
const MaxStripes = 64

// MaxPartitions is the maximum number of partitions in a layout with stripes.
const MaxPartitions = 4096

// Layout says which partition of a log has an edge. The item's slot picks a group of partitions
// and the user id picks a stripe within the group, so one item's likes are spread over Stripes
// partitions while each edge stays in one. It is fixed for a topic: stored data depends on it.
type Layout struct {
	Partitions int
	// Stripes is 0 at tier 3, where each item uses a single partition.
	Stripes int
}

// Check returns ErrInvalid unless both numbers are powers of two that fit each other.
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

// Groups returns how many groups of partitions there are. Group g has the partitions g,
// g + Groups, g + 2 Groups and so on.
func (l Layout) Groups() int { return l.Partitions / max(1, l.Stripes) }

// Group returns the group of an item, which is also the partition of its stripe 0.
func (l Layout) Group(item likes.Item) int { return Partition(item, l.Groups()) }

// GroupOf returns the group of a partition.
func (l Layout) GroupOf(partition int) int { return partition % l.Groups() }

// StripeOf returns the stripe of a partition.
func (l Layout) StripeOf(partition int) int { return partition / l.Groups() }

// At returns the partition that has a stripe of an item.
func (l Layout) At(item likes.Item, stripe int) int { return l.Group(item) + stripe*l.Groups() }

// Partition returns the partition of an edge. For views and shares it is that of stripe 0.
func (l Layout) Partition(e likes.Edge) int {
	if !e.Counter.IsSet() {
		return l.Group(e.Item)
	}
	return l.At(e.Item, Stripe(e.User, l.Stripes))
}

// EventPartition spreads an item's views and shares over its stripes.
func (l Layout) EventPartition(item likes.Item, id likes.EventID) int {
	h := binary.BigEndian.Uint64(id[:])*golden ^ binary.BigEndian.Uint64(id[8:])
	return l.At(item, Spread(h^h>>32, l.Stripes))
}

// Accepts reports whether a partition may have a record of an edge. Views and shares need no order,
// so they may be in any stripe of their item.
func (l Layout) Accepts(partition int, e likes.Edge) bool {
	return l.Partition(e) == partition || l.Stripes > 0 && !e.Counter.IsSet() && l.GroupOf(partition) == l.Group(e.Item)
}

// Aligned is like [Even], but keeps the slots of each group of partitions together, whatever the
// number of groups. A database then reads only its share of the log.
func Aligned(n int) (m Map, err error) {
	even, err := Even(n)
	for s := range m {
		m[s] = even[bits.Reverse8(uint8(s))]
	}
	return m, err
}

// Holds reports whether a database owns any slot of a partition.
func (l Layout) Holds(m *Map, cluster, partition int) bool {
	return m.Holds(cluster, l.GroupOf(partition), l.Groups())
}

// Stripe returns a user's stripe among n; user 0 has stripe 0. It never changes.
func Stripe(user likes.UserID, n int) int {
	h := uint64(user) * golden //nolint:gosec // the bits are the number
	return Spread(h^h>>32, n)
}
