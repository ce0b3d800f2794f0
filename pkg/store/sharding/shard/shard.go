// Package shard hashes each item to one of 256 fixed slots, and maps slots to
// log partitions and databases.
//
// The slot determines both the partition and the database. An edge, its counter and the applied log offset are
// therefore in the same database, and can be written in one transaction. Adding a database moves whole slots and
// needs no rehashing.
package shard

import (
	"strconv"
	"strings"

	"likectl/pkg/likes"
)

// Slots is the number of slots.
const Slots = 256

// golden is 2^64 divided by the golden ratio. As a multiplier, it spreads consecutive
// numbers evenly (Knuth, TAOCP 6.4).
const golden = 0x9e3779b97f4a7c15

func number(item likes.Item) uint64 { return uint64(item.ID) ^ uint64(item.Type)<<48 } //nolint:gosec // overflow is harmless

// Slot returns the item's slot. Two rounds of multiplication spread both
// consecutive ids and ids that differ only in their high bits. Stored data
// depends on this function, so it must never change.
func Slot(item likes.Item) int {
	h := number(item) * golden
	h = (h ^ h>>32) * golden
	return int(h >> 56)
}

// Lane returns the index of the write queue for an item. No stored data depends on this mapping.
func Lane(item likes.Item, lanes int) int { return Spread(number(item), lanes) }

// Spread hashes its argument to a number below n.
func Spread(x uint64, n int) int { return int((x * golden >> 32) * uint64(n) >> 32) }

// CheckPartitions returns ErrInvalid unless the count is a power of two up to Slots, so that each slot maps to one
// partition.
func CheckPartitions(n int) error {
	if n < 1 || n > Slots || n&(n-1) != 0 {
		return likes.Errorf(likes.ErrInvalid, "%d partitions, want a power of two from 1 to %d: each holds as many of the %d slots", n, Slots, Slots)
	}
	return nil
}

// Partition returns an item's partition. The partition count must pass CheckPartitions.
func Partition(item likes.Item, partitions int) int { return Slot(item) & (partitions - 1) }

// Map maps each slot to the number of the database that owns it.
type Map [Slots]uint8

// MaxDatabases is the maximum number of databases.
const MaxDatabases = 256

// Even divides the slots evenly among n databases, in contiguous ranges.
func Even(n int) (m Map, err error) {
	if n < 1 || n > MaxDatabases {
		return m, likes.Errorf(likes.ErrInvalid, "%d databases, want 1 to %d", n, MaxDatabases)
	}
	for s := range m {
		m[s] = uint8(s * n / Slots) //nolint:gosec // the result is below n, which is at most 256
	}
	return m, nil
}

// ParseMap parses an assignment of slots to databases. The string ranges[i] lists the slots of database i, as in
// "0-127" or "0-9,20", and may be empty. Each slot must be listed exactly once.
func ParseMap(ranges []string) (m Map, err error) {
	if len(ranges) < 1 || len(ranges) > MaxDatabases {
		return m, likes.Errorf(likes.ErrInvalid, "%d databases, want 1 to %d", len(ranges), MaxDatabases)
	}
	var taken [Slots]bool
	for database, text := range ranges {
		if text == "" {
			continue
		}
		for _, part := range strings.Split(text, ",") {
			low, high, step, ok := parseRange(strings.TrimSpace(part))
			if !ok {
				return m, likes.Errorf(likes.ErrInvalid, "slots %q of database %d: want ranges within 0-%d, such as 0-127", text, database, Slots-1)
			}
			for s := low; s <= high; s += step {
				if taken[s] {
					return m, likes.Errorf(likes.ErrInvalid, "slot %d is given to two databases, %d and %d", s, m[s], database)
				}
				taken[s], m[s] = true, uint8(database) //nolint:gosec // a database number is below MaxDatabases
			}
		}
	}
	for s, ok := range taken {
		if !ok {
			return m, likes.Errorf(likes.ErrInvalid, "slot %d is given to no database: its items could not be liked", s)
		}
	}
	return m, nil
}

// parseRange reads "7", "0-63", or "1-255/2" for every second slot.
func parseRange(text string) (low, high, step int, ok bool) {
	text, every, stepped := strings.Cut(text, "/")
	from, to, two := strings.Cut(text, "-")
	low, err := strconv.Atoi(from)
	high = low
	if two && err == nil {
		high, err = strconv.Atoi(to)
	}
	if step = 1; stepped && err == nil {
		step, err = strconv.Atoi(every)
	}
	return low, high, step, err == nil && (two || !stepped) && 0 < step && step <= Slots && 0 <= low && low <= high && high < Slots
}

// Database returns the number of the item's database.
func (m *Map) Database(item likes.Item) int { return int(m[Slot(item)]) }

// Databases returns the highest database number in the map, plus one.
func (m *Map) Databases() int {
	most := uint8(0)
	for _, c := range m {
		most = max(most, c)
	}
	return int(most) + 1
}

// Holds reports whether a database owns any slot of a partition.
func (m *Map) Holds(database, partition, partitions int) bool {
	for s := partition; s < Slots; s += partitions {
		if int(m[s]) == database {
			return true
		}
	}
	return false
}
