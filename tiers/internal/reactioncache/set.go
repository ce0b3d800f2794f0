package reactioncache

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
// available. The set of a long history differs; see long.go.
//
// The encoding starts with the set's [Generation], the Unix time at which it was read whole, and the number of edges.
// The edges follow in byte order, and then the notes: the keys of edges that have been written since.
// Each edge has the item's id, the
// item's type, the counter, the clock, LikedAt in microseconds, and a byte that is 1 if liked. All numbers are big-endian.
type Set string

const (
	generationAt, timeAt, sizeAt = 0, 8, 16

	headerLen = 8 + 8 + 8
	keyLen    = 8 + 2 + 2
	edgeLen   = keyLen + 8 + 8 + 1
)

//nolint:gosec // the conversions preserve all bits
func appendKey(b []byte, e likes.Edge) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(e.Item.ID))
	return binary.BigEndian.AppendUint32(b, uint32(e.Item.Type)<<16|uint32(e.Counter))
}

//nolint:gosec // the conversions preserve all bits
func appendHeader(b []byte, generation Generation, read, size int64) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(generation))
	b = binary.BigEndian.AppendUint64(b, uint64(read))
	return binary.BigEndian.AppendUint64(b, uint64(size))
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
		read = base.word(timeAt)
		for old := base.rows(); old != ""; old = old[edgeLen:] {
			rows = append(rows, [edgeLen]byte([]byte(old[:edgeLen])))
		}
	}
	byKey := func(a, b [edgeLen]byte) int { return bytes.Compare(a[:keyLen], b[:keyLen]) }
	slices.SortStableFunc(rows, byKey)
	rows = slices.CompactFunc(rows, func(a, b [edgeLen]byte) bool { return byKey(a, b) == 0 })
	b := appendHeader(make([]byte, 0, headerLen+len(rows)*edgeLen), generation, read, int64(len(rows)))
	for _, row := range rows {
		b = append(b, row[:]...)
	}
	return Set(b)
}

// parse returns the set in a cache entry, or "" if there is none.
func parse(data string) Set {
	s := Set(data)
	room := int64(len(s) - headerLen)
	if room < 0 {
		return ""
	}
	size := s.word(sizeAt)
	fits := noFingerprints-room <= size && size <= room && s.bodyLen() <= room
	if !fits || len(s.notes())%keyLen != 0 {
		return ""
	}
	return s
}

func (s Set) isOf(g Generation) bool { return s != "" && Generation(s.word(generationAt)) == g }
func (s Set) body() Set              { return s[headerLen:][:s.bodyLen()] }
func (s Set) notes() Set             { return s[headerLen+s.bodyLen():] }
func (s Set) noteCount() int         { return len(s.notes()) / keyLen }

// bodyLen returns the number of bytes between the header and the notes.
func (s Set) bodyLen() int64 {
	switch size := s.word(sizeAt); {
	case size >= 0:
		return size * edgeLen
	case size == markerSize:
		return markerIDLen
	default:
		return (noFingerprints - size) * fingerprintLen
	}
}

func (s Set) rows() Set {
	if s == "" || s.IsLong() {
		return ""
	}
	return s.body()
}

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

// Answers reports whether the set has the current edges of an item. For any other item, a missing edge does not mean "not liked".
func (s Set) Answers(item likes.Item) bool { return s != "" && !s.Noted(item) && !s.omits(item) }

// Noted reports whether the user may have written an edge to the item since the set was read.
func (s Set) Noted(item likes.Item) bool {
	if s == "" {
		return false
	}
	for n := s.notes(); n != ""; n = n[keyLen:] {
		if likes.ItemID(n.word(0)) == item.ID {
			return true
		}
	}
	return false
}

// serves reports whether a page can use the set as it is. A long set is never updated: its noted items are looked up.
func (s Set) serves(items []likes.Item) bool {
	if s.noteCount() > maxNotes {
		return false
	}
	return s.IsLong() || !slices.ContainsFunc(items, s.Noted)
}

// updatable reports whether reading the noted edges is enough to make the set current.
func (s Set) updatable() bool {
	return !s.IsLong() && s.noteCount() <= maxReread && time.Since(time.Unix(s.word(timeAt), 0)) < maxAge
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

// Page answers [likes.PageReader.PageHas] from the set alone. The results hold only for the items that it [Set.Answers].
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
