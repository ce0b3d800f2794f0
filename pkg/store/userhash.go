package store

import (
	"encoding/binary"

	"github.com/dchest/siphash"

	"likectl/pkg/likes"
)

// This file computes the keyed hash by which erased users are recorded. Ids are easy to enumerate, so an
// unkeyed hash would not hide them.

// UserHashKey is a store's secret hash key. It must never change: the ids of erased users are deleted, so their hashes
// cannot be recomputed.
type UserHashKey [16]byte

// Hash returns the 128-bit SipHash-2-4 of a user id. The key, the 8-byte id and the result are little-endian, as
// in the paper by Aumasson and Bernstein (https://www.aumasson.jp/siphash/siphash.pdf). Hash does not allocate.
func (k UserHashKey) Hash(user likes.UserID) UserHash {
	var id [8]byte
	binary.LittleEndian.PutUint64(id[:], uint64(user)) //nolint:gosec // the conversion keeps all bits of the id
	low, high := siphash.Hash128(binary.LittleEndian.Uint64(k[:8]), binary.LittleEndian.Uint64(k[8:]), id[:])
	var h UserHash
	binary.LittleEndian.PutUint64(h[:8], low)
	binary.LittleEndian.PutUint64(h[8:], high)
	return h
}
