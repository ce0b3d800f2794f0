package shard

import (
	"fmt"
	"strconv"
	"strings"

	"likectl/pkg/likes"
)

// Set is a set of slots.
type Set [Slots]bool

// ParseSet parses a list of slots such as "0-63" or "0-9,20". A range may have a step: "1-255/2" means every
// second slot.
func ParseSet(text string) (set Set, err error) {
	for part := range strings.SplitSeq(text, ",") {
		low, high, step, ok := parseRange(strings.TrimSpace(part))
		if !ok {
			return set, likes.Errorf(likes.ErrInvalid, "slots %q: want ranges within 0-%d, such as 0-63 or 0-9,20", text, Slots-1)
		}
		for s := low; s <= high; s += step {
			set[s] = true
		}
	}
	return set, nil
}

// String formats the set in the syntax of [ParseSet]. It returns "" for an empty set.
func (s *Set) String() string {
	var b []byte
	for low := 0; low < Slots; low++ {
		if !s[low] {
			continue
		}
		high := low
		for high+1 < Slots && s[high+1] {
			high++
		}
		if b != nil {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, int64(low), 10)
		if high > low {
			b = strconv.AppendInt(append(b, '-'), int64(high), 10)
		}
		low = high
	}
	return string(b)
}

// Short is like String, but uses ranges with a step, such as "1-255/2", if the result is shorter.
func (s *Set) Short() string {
	var parts []string
	left := *s
	for step := 2; step <= Slots/4; step *= 2 {
		for low := range step {
			whole, rest := true, left
			for i := low; i < Slots; i += step {
				whole, rest[i] = whole && left[i], false
			}
			if whole {
				left, parts = rest, append(parts, fmt.Sprintf("%d-%d/%d", low, Slots-1, step))
			}
		}
	}
	if short := strings.Trim(strings.Join(parts, ",")+","+left.String(), ","); len(short) < len(s.String()) {
		return short
	}
	return s.String()
}

// Len returns the number of slots.
func (s *Set) Len() (n int) {
	for _, in := range s {
		if in {
			n++
		}
	}
	return n
}

// Has reports whether the set contains the item's slot.
func (s *Set) Has(item likes.Item) bool { return s[Slot(item)] }

// In reports whether any slot of the set maps to a partition, given the partition count.
func (s *Set) In(partition, partitions int) bool {
	for i := partition; i < Slots; i += partitions {
		if s[i] {
			return true
		}
	}
	return false
}

// Of returns the slots that a database has.
func (m *Map) Of(database int) (set Set) {
	for s, c := range m {
		set[s] = int(c) == database
	}
	return set
}

// With returns a copy of the map with the slots assigned to a database.
func (m Map) With(set Set, database int) Map {
	for s, in := range set {
		if in {
			m[s] = uint8(database) //nolint:gosec // a database number is below MaxDatabases
		}
	}
	return m
}
