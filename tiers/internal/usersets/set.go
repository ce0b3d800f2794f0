package usersets

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Set holds all edges of one user, encoded so that they can be searched in place. The empty string means that no set is
// available.
//
// The encoding starts with the set's [Generation], followed by the edges in byte order. Each edge has the item's id, the
// item's type, the counter, the clock, LikedAt in microseconds, and a byte that is 1 if liked. All numbers are big-endian.
type Set string

const (
	headerLen = 8
	keyLen    = 8 + 2 + 2
	edgeLen   = keyLen + 8 + 8 + 1
)

//nolint:gosec // the conversions preserve all bits
func appendKey(b []byte, e likes.Edge) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(e.Item.ID))
	return binary.BigEndian.AppendUint32(b, uint32(e.Item.Type)<<16|uint32(e.Counter))
}

//nolint:gosec // the conversions preserve all bits
func encode(generation Generation, edges []store.SlotEdge) Set {
	rows := make([][edgeLen]byte, len(edges))
	for i, e := range edges {
		appendKey(rows[i][:0], e.Edge)
		binary.BigEndian.PutUint64(rows[i][keyLen:], uint64(e.Clock))
		binary.BigEndian.PutUint64(rows[i][keyLen+8:], uint64(e.LikedAt.UnixMicro()))
		if e.Liked {
			rows[i][edgeLen-1] = 1
		}
	}
	slices.SortFunc(rows, func(a, b [edgeLen]byte) int { return bytes.Compare(a[:], b[:]) })
	b := binary.BigEndian.AppendUint64(make([]byte, 0, headerLen+len(rows)*edgeLen), uint64(generation))
	for _, row := range rows {
		b = append(b, row[:]...)
	}
	return Set(b)
}

func (s Set) wellFormed() bool { return len(s)%edgeLen == headerLen }

func (s Set) word(at int) int64 { return int64(binary.BigEndian.Uint64([]byte(s[at : at+8]))) } //nolint:gosec // the conversion preserves all bits

// from returns the rows whose keys are greater than or equal to key.
func (s Set) from(key Set) Set {
	return s[headerLen+edgeLen*sort.Search(len(s)/edgeLen, func(i int) bool { return s[headerLen+i*edgeLen:][:keyLen] >= key }):]
}

// Register returns the register of one of the user's edges, or the zero Register if the set lacks the edge.
func (s Set) Register(e likes.Edge) likes.Register {
	key := Set(appendKey(make([]byte, 0, keyLen), e))
	row := s.from(key)
	if row == "" || row[:keyLen] != key {
		return likes.Register{}
	}
	return likes.Register{Liked: row[edgeLen-1] == 1, Clock: likes.Clock(row.word(keyLen)), LikedAt: time.UnixMicro(row.word(keyLen + 8)).UTC()}
}

// Page answers [likes.PageReader.PageHas] from the set alone.
func (s Set) Page(counters []likes.Counter, items []likes.Item, out []likes.Membership) {
	clear(out)
	for i, item := range items {
		if row := s.from(Set(appendKey(make([]byte, 0, keyLen), likes.Edge{Item: item}))); row == "" || row.word(0) != int64(item.ID) {
			continue
		}
		for n, c := range counters {
			r, m := s.Register(likes.Edge{Counter: c, Item: item}), &out[n*len(items)+i]
			if m.Clock = r.Clock; r.Liked {
				m.Liked, m.LikedAt = true, r.LikedAt
			}
		}
	}
}
