package ingest

import (
	"encoding/binary"
	"errors"

	"github.com/bits-and-blooms/bloom/v3"

	"likectl/pkg/likes"
)

// Sizes of the Bloom filter in [ranks]. The minimum is 64 MiB, which is paged in as it fills. Files over 2.5 GB
// get a larger filter, up to 1 GiB for about a billion lines. Pipes and all smaller files use the minimum, so that
// the same input gets the same ranks from a pipe as from a file.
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

// errTooManyTies means that a line's rank does not fit in a clock.
var errTooManyTies = errors.New("the edge has over 4,095 likes that follow unlikes with the same liked_at; " +
	"only one of these lines can be right, or the input is so long that it must be split")

// ranks breaks ties between lines with the same edge and clock, by storing a rank in the clock's low bits. The last
// line then wins, in whatever order the lines are applied.
//
// The first line gets rank 0. A later line gets r, the highest rank so far. The exception is a like when an unlike
// already has rank r: the like gets r+1, because unlikes win ties. Assigned ranks are kept in a Bloom filter, so
// memory use is fixed. A false positive only raises a rank, which preserves the order. The result is
// deterministic.
type ranks struct {
	filter *bloom.BloomFilter
	key    [29]byte
}

func newRanks(bits uint) *ranks {
	return &ranks{filter: bloom.New(bits, filterHashes)}
}

// The facts that the filter records for an edge, clock and rank.
const (
	taken   = 0 // some line has this rank
	unliked = 1 // an unlike has this rank
)

// rank assigns a rank to m, and stores it in the low bits of m.Fixed.
func (k *ranks) rank(m *likes.Mutation) error {
	k.setEdge(m)
	rank := m.Fixed
	if k.testOrAdd(rank, taken) { // usually rank 0 is still free
		for rank.Instance() < likes.MaxInstance && k.test(rank+1, taken) {
			rank++
		}
		if m.Op == likes.Set && k.test(rank, unliked) {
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

// undated assigns a clock to a row without a time. All such likes share one clock, and all such unlikes share a
// greater one. A row's position in its file thus does not decide conflicts with other files. The line number
// becomes part of the clock only if the file likes an edge again after an unlike.
func (k *ranks) undated(m *likes.Mutation, line int64) {
	k.setEdge(m)
	byLine := undatedUnlike + likes.Clock(line)
	switch {
	case m.Op == likes.Clear:
		k.testOrAdd(undatedUnlike, unliked)
		if m.Fixed = undatedUnlike; k.test(undatedUnlike, taken) {
			m.Fixed = byLine
		}
	case k.test(undatedUnlike, unliked):
		k.testOrAdd(undatedUnlike, taken)
		m.Fixed = byLine
	default:
		m.Fixed = undatedLike
	}
}

func (k *ranks) setEdge(m *likes.Mutation) {
	le := binary.LittleEndian
	le.PutUint16(k.key[0:], uint16(m.Edge.Counter))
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
