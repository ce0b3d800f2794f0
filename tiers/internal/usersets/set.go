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
// The encoding starts with the set's [Generation], the Unix time at which it was read whole, and the number of edges.
// The edges follow in byte order, and then the notes: the keys of edges that have been written since.
// Each edge has the item's id, the
// item's type, the counter, the clock, LikedAt in microseconds, and a byte that is 1 if liked. All numbers are big-endian.
type Set string

const (
	headerLen = 8 + 8 + 8
	keyLen    = 8 + 2 + 2
	edgeLen   = keyLen + 8 + 8 + 1
)

//nolint:gosec // the conversions preserve all bits
func appendKey(b []byte, e likes.Edge) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(e.Item.ID))
	return binary.BigEndian.AppendUint32(b, uint32(e.Item.Type)<<16|uint32(e.Counter))
}

// encode returns a set of the edges, and of the other edges of base.
//
//nolint:gosec // the conversions preserve all bits
func encode(generation Generation, base Set, edges []store.SlotEdge) Set {
	rows := make([][edgeLen]byte, 0, len(edges)+len(base)/edgeLen)
	for i, e := range edges {
		rows = rows[:i+1]
		appendKey(rows[i][:0], e.Edge)
		binary.BigEndian.PutUint64(rows[i][keyLen:], uint64(e.Clock))
		binary.BigEndian.PutUint64(rows[i][keyLen+8:], uint64(e.LikedAt.UnixMicro()))
		if e.Liked {
			rows[i][edgeLen-1] = 1
		}
	}
	read := time.Now().Unix()
	if base != "" {
		read = base.word(8)
		for old := base.rows(); old != ""; old = old[edgeLen:] {
			rows = append(rows, [edgeLen]byte([]byte(old[:edgeLen])))
		}
	}
	byKey := func(a, b [edgeLen]byte) int { return bytes.Compare(a[:keyLen], b[:keyLen]) }
	slices.SortStableFunc(rows, byKey)
	rows = slices.CompactFunc(rows, func(a, b [edgeLen]byte) bool { return byKey(a, b) == 0 })
	b := binary.BigEndian.AppendUint64(make([]byte, 0, headerLen+len(rows)*edgeLen), uint64(generation))
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(read)), uint64(len(rows)))
	for _, row := range rows {
		b = append(b, row[:]...)
	}
	return Set(b)
}

// parse returns the set in a cache entry, or "" if there is none.
func parse(data string) Set {
	s := Set(data)
	if len(s) < headerLen || s.word(16) < 0 || s.word(16) > int64(len(s)-headerLen)/edgeLen || len(s.notes())%keyLen != 0 {
		return ""
	}
	return s
}

func (s Set) isOf(g Generation) bool { return s != "" && Generation(s.word(0)) == g }
func (s Set) rows() Set              { return s[headerLen:][:s.word(16)*edgeLen] }
func (s Set) notes() Set             { return s[headerLen+s.word(16)*edgeLen:] }

// written returns the edges that the notes name.
//
//nolint:gosec // the conversions preserve all bits
func (s Set) written(user likes.UserID) (edges []likes.Edge) {
	for n := s.notes(); n != ""; n = n[keyLen:] {
		low := n.word(keyLen - 8)
		edges = append(edges, likes.Edge{Counter: likes.Counter(low), Item: likes.Item{Type: likes.ItemType(low >> 16), ID: likes.ItemID(n.word(0))}, User: user})
	}
	slices.SortFunc(edges, likes.Edge.Compare)
	return slices.Compact(edges)
}

// Knows reports whether the set is available and has the current edges of all the items.
func (s Set) Knows(items ...likes.Item) bool {
	if s == "" {
		return false
	}
	for n := s.notes(); n != ""; n = n[keyLen:] {
		if id := likes.ItemID(n.word(0)); slices.ContainsFunc(items, func(item likes.Item) bool { return item.ID == id }) {
			return false
		}
	}
	return true
}

func (s Set) word(at int) int64 { return int64(binary.BigEndian.Uint64([]byte(s[at : at+8]))) } //nolint:gosec // the conversion preserves all bits

// from returns the rows whose keys are greater than or equal to key.
func (s Set) from(key Set) Set {
	rows := s.rows()
	return rows[edgeLen*sort.Search(len(rows)/edgeLen, func(i int) bool { return rows[i*edgeLen:][:keyLen] >= key }):]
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
