package importer

import (
	"encoding/binary"
	"errors"

	"github.com/bits-and-blooms/bloom/v3"

	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
)

// These constants size the Bloom filter in [ranks]. The minimum is 64 MiB, but the operating system allocates the
// pages only as they are used. Files over 2.5 GB get a larger filter, up to 1 GiB for about a billion lines. Smaller
// files use the minimum, as do pipes, whose size is unknown. The filter's size can affect the ranks, so this gives
// such a file the same ranks whether or not it is piped.
const (
	minFilterBits = 1 << 29
	maxFilterBits = 1 << 33
	// fileBytesPerBit allots 8 bits to a 40-byte line, which gives 2.4% false positives with 4 hashes.
	fileBytesPerBit = 5
	filterHashes    = 4
)

func filterBits(size int64) uint {
	bits := uint(minFilterBits)
	for bits < maxFilterBits && int64(bits) < size/fileBytesPerBit {
		bits *= 2
	}
	return bits
}

// errTooManyTies means that the tie-breaking number of a line does not fit in the low 12 bits of its clock; see
// [ranks].
var errTooManyTies = errors.New("the edge has over 4,095 likes that follow unlikes with the same liked_at; " +
	"only one of these lines can be right, or the input is so long that it must be split")

// ranks breaks ties between lines that have the same edge and the same time. It gives each line a small number, the
// rank, which is stored in the low bits of the line's clock. The line that comes last in the file then wins, in
// whatever order the lines are applied.
//
// The first of the tied lines gets rank 0. A later line normally reuses the highest rank so far, r. But stores
// prefer an unlike to a like with the same clock, so a like gets r+1 if an unlike already has rank r. The
// counters of an exclusive group share their ranks, and a vote always gets r+1, because it is an unlike of its rivals.
//
// The assigned ranks are kept in a Bloom filter, so memory use is fixed. A false positive only raises a rank, which
// preserves the order. The same input always gets the same ranks.
type ranks struct {
	filter *bloom.BloomFilter
	groups writerules.Groups
	key    [29]byte
}

func newRanks(bits uint, groups writerules.Groups) *ranks {
	return &ranks{filter: bloom.New(bits, filterHashes), groups: groups}
}

// The facts that the filter records for an edge, clock and rank.
const (
	taken   = 0 // some line has this rank
	unliked = 1 // an unlike has this rank
	voted   = 2 // a vote has no time
)

// rank assigns a rank to m, and stores it in the low bits of m.Fixed.
func (k *ranks) rank(m *likes.Mutation) error {
	k.setEdge(m)
	rank := m.Fixed
	if k.testOrAdd(rank, taken) { // usually rank 0 is still free
		for rank.Instance() < likes.MaxInstance && k.test(rank+1, taken) {
			rank++
		}
		if m.Op == likes.Set && (k.isVote(m) || k.test(rank, unliked)) {
			if rank.Instance() == likes.MaxInstance {
				return errTooManyTies
			}
			rank++
			k.testOrAdd(rank, taken)
		}
	}
	if m.Op == likes.Clear {
		k.testOrAdd(rank, unliked)
	}
	m.Fixed = rank
	return nil
}

// undated assigns a clock to a row without a liked_at. Normally a like gets undatedLike, and an unlike gets the
// greater undatedUnlike. These clocks do not depend on the line number, because line numbers from different files
// are not comparable.
//
// The exception is a like that follows an unlike of the same edge in this file, or a vote that follows another. That like
// and all later undated rows for the edge get undatedUnlike plus their line number, so that the last row wins.
func (k *ranks) undated(m *likes.Mutation, line int64) {
	k.setEdge(m)
	byLine := undatedUnlike + likes.Clock(line)
	switch {
	case m.Op == likes.Clear:
		k.testOrAdd(undatedUnlike, unliked)
		if m.Fixed = undatedUnlike; k.test(undatedUnlike, taken) {
			m.Fixed = byLine
		}
	case k.test(undatedUnlike, unliked), k.isVote(m) && k.testOrAdd(undatedUnlike, voted):
		k.testOrAdd(undatedUnlike, taken)
		m.Fixed = byLine
	default:
		m.Fixed = undatedLike
	}
}

// undone reports whether a later row with the same time undoes the like m. Call it after the last row.
func (k *ranks) undone(m *likes.Mutation) bool {
	k.setEdge(m)
	if isUndated(m) {
		return k.test(undatedUnlike, unliked) || k.test(undatedUnlike, taken)
	}
	return k.test(m.Fixed, unliked) || k.test(m.Fixed+1, taken)
}

func (k *ranks) isVote(m *likes.Mutation) bool { return len(k.groups[m.Edge.Counter]) > 0 }

func (k *ranks) setEdge(m *likes.Mutation) {
	counter := m.Edge.Counter
	if k.isVote(m) {
		counter = min(counter, k.groups[counter][0])
	}

	le := binary.LittleEndian
	le.PutUint16(k.key[0:], uint16(counter))
	le.PutUint16(k.key[2:], uint16(m.Edge.Item.Type))
	le.PutUint64(k.key[4:], uint64(m.Edge.Item.ID))
	le.PutUint64(k.key[12:], uint64(m.Edge.User))
}

func (k *ranks) test(clock likes.Clock, what byte) bool {
	return k.filter.Test(k.with(clock, what))
}

func (k *ranks) testOrAdd(clock likes.Clock, what byte) bool {
	return k.filter.TestOrAdd(k.with(clock, what))
}

func (k *ranks) with(clock likes.Clock, what byte) []byte {
	binary.LittleEndian.PutUint64(k.key[20:], uint64(clock))
	k.key[28] = what
	return k.key[:]
}
