package spool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"time"

	"likectl/pkg/likes"
)

// An entry's bytes, version 1:
//
//	1 byte   version
//	1 byte   operation in bits 0-1, bit 2: liked_at follows, cause in bits 4-7
//	uvarint  counter, item type, item id, user id, fixed clock
//	varint   seconds of liked_at since 1970, uvarint its nanoseconds (bit 2)
//	16 bytes event id (Add)
//	4 bytes  CRC-32C of all before, little endian
//
// A like takes about 25 bytes. The checksum is needed because the entry may be the only copy of an acknowledged
// write. A flipped bit must not turn it into a like of something else.
const (
	version1   = 1
	opBits     = 0b011
	hasLikedAt = 0b100
	causeShift = 4

	checksumSize = crc32.Size
	// shortest is the minimum entry size: version, operation, five one-byte numbers and the checksum.
	shortest = 7 + checksumSize
)

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// seal appends the checksum.
func seal(b []byte) []byte { return binary.LittleEndian.AppendUint32(b, checksum(b)) }

// encode serializes a mutation that has passed [check].
func encode(m likes.Mutation) []byte {
	const enough = 2 + 3*2 + 3*binary.MaxVarintLen64 + 16 + checksumSize
	head := byte(m.Op) | byte(m.Cause)<<causeShift
	if !m.LikedAt.IsZero() {
		head |= hasLikedAt
	}
	b := append(make([]byte, 0, enough), version1, head)
	for _, n := range [...]int64{int64(m.Edge.Counter), int64(m.Edge.Item.Type), int64(m.Edge.Item.ID), int64(m.Edge.User), int64(m.Fixed)} {
		b = binary.AppendUvarint(b, uint64(n)) // check has rejected negative values
	}
	if !m.LikedAt.IsZero() {
		b = binary.AppendVarint(b, m.LikedAt.Unix())
		b = binary.AppendUvarint(b, uint64(m.LikedAt.Nanosecond()))
	}
	if m.Op == likes.Add {
		b = append(b, m.Event[:]...)
	}
	return seal(b)
}

// decode parses an entry. It returns an error if the entry is corrupt.
func decode(b []byte) (likes.Mutation, error) {
	if len(b) < shortest {
		return likes.Mutation{}, fmt.Errorf("the entry has %d bytes, want at least %d", len(b), shortest)
	}
	body, sum := b[:len(b)-checksumSize], binary.LittleEndian.Uint32(b[len(b)-checksumSize:])
	if got := checksum(body); got != sum {
		return likes.Mutation{}, fmt.Errorf("the entry's checksum is %08x, want %08x", got, sum)
	}
	if body[0] != version1 {
		return likes.Mutation{}, fmt.Errorf("the entry has version %d, want %d: a newer likectl has written it", body[0], version1)
	}
	m, err := decodeBody(body[1], &fields{rest: body[2:]})
	if err != nil {
		return likes.Mutation{}, err
	}
	if err := check(m); err != nil {
		return likes.Mutation{}, fmt.Errorf("the entry is not a valid operation: %w", err)
	}
	return m, nil
}

func decodeBody(head byte, f *fields) (likes.Mutation, error) {
	cause := likes.Cause(head >> causeShift)
	if head&^(opBits|hasLikedAt|15<<causeShift) != 0 || cause > likes.ByErasure && cause != likes.ByRetraction {
		return likes.Mutation{}, fmt.Errorf("the entry has unknown flags %#x", head)
	}
	m := likes.Mutation{Op: likes.Op(head & opBits), Cause: cause}
	m.Edge.Counter = likes.Counter(f.number(math.MaxInt16))
	m.Edge.Item.Type = likes.ItemType(f.number(math.MaxInt16))
	m.Edge.Item.ID = likes.ItemID(f.number(math.MaxInt64))
	m.Edge.User = likes.UserID(f.number(math.MaxInt64))
	m.Fixed = likes.Clock(f.number(math.MaxInt64))
	if head&hasLikedAt != 0 {
		m.LikedAt = f.time()
	}
	if m.Op == likes.Add {
		f.bytes(m.Event[:])
	}
	if f.err == nil && len(f.rest) > 0 {
		f.err = fmt.Errorf("the entry has %d bytes too many", len(f.rest))
	}
	return m, f.err
}

// fields decodes the fields of an entry in order. After the first error, its methods return zero values.
type fields struct {
	rest []byte
	err  error
}

var errShort = errors.New("the entry ends within a number or an event id")

// number reads a uvarint and checks its upper limit.
func (f *fields) number(most uint64) int64 {
	n, size := binary.Uvarint(f.rest)
	switch {
	case f.err != nil:
		return 0
	case size <= 0:
		f.err = errShort
		return 0
	case n > most:
		f.err = fmt.Errorf("the entry has the number %d where at most %d fits", n, most)
		return 0
	}
	f.rest = f.rest[size:]
	return int64(n) //nolint:gosec // callers pass a limit that fits in an int64
}

func (f *fields) time() time.Time {
	sec, size := binary.Varint(f.rest)
	if f.err == nil && size <= 0 {
		f.err = errShort
	}
	if f.err != nil {
		return time.Time{}
	}
	f.rest = f.rest[size:]
	return time.Unix(sec, f.number(uint64(time.Second-1))).UTC()
}

func (f *fields) bytes(to []byte) {
	if f.err == nil && len(f.rest) < len(to) {
		f.err = errShort
	}
	if f.err == nil {
		f.rest = f.rest[copy(to, f.rest):]
	}
}
