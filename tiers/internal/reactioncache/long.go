package reactioncache

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sort"
	"time"

	"likectl/pkg/likes"
)

// A user with many edges has a long history, and a set without edges. That set begins as a marker, which answers nothing and
// only collects notes of the user's writes. Later it gets the fingerprints of the user's items, and then answers for every item
// that the user has never reacted to.
//
// Its header has the generation, the Unix time in microseconds from which on it has notes, and a negative size. Releases that
// know only whole sets therefore take it for a miss, and still append their notes. A marker has a random id in place of the
// edges. With n sorted fingerprints there, the size is noFingerprints - n.
const (
	markerSize, noFingerprints  = -1, -2
	markerIDLen, fingerprintLen = 8, 4
)

func newMarker(generation Generation) Set {
	b := appendHeader(nil, generation, time.Now().UnixMicro(), markerSize)
	return Set(binary.BigEndian.AppendUint64(b, rand.Uint64())) //nolint:gosec // the id only tells two markers apart
}

// withFingerprints returns the set that replaces a marker.
func (s Set) withFingerprints(items []likes.Item) Set {
	prints := make([]uint32, len(items))
	for i, item := range items {
		prints[i] = fingerprint(item)
	}
	slices.Sort(prints)
	prints = slices.Compact(prints)
	b := appendHeader(nil, Generation(s.word(generationAt)), s.word(timeAt), noFingerprints-int64(len(prints)))
	for _, p := range prints {
		b = binary.BigEndian.AppendUint32(b, p)
	}
	return Set(b) + s.notes()
}

// fingerprint hashes an item to 32 bits. A collision costs one lookup. The function must never change, because instances of
// different releases share the sets.
func fingerprint(item likes.Item) uint32 {
	number := uint64(item.ID) ^ uint64(item.Type)<<48 //nolint:gosec // the conversions preserve all bits
	return uint32(number * 0x9e3779b97f4a7c15 >> 32)
}

// IsLong reports whether the set is that of a long history.
func (s Set) IsLong() bool { return s != "" && s.word(sizeAt) < 0 }

// IsMarker reports whether the set answers for no item.
func (s Set) IsMarker() bool { return s != "" && s.word(sizeAt) == markerSize }

// omits reports whether the user may have an edge to the item that a long set leaves out.
func (s Set) omits(item likes.Item) bool {
	if !s.IsLong() {
		return false
	}
	if s.IsMarker() {
		return true
	}
	prints := s.body()
	want := fingerprint(item)
	at := func(i int) uint32 { return binary.BigEndian.Uint32([]byte(prints[i*fingerprintLen:][:fingerprintLen])) }
	count := len(prints) / fingerprintLen
	i := sort.Search(count, func(i int) bool { return at(i) >= want })
	return i < count && at(i) == want
}

// MayHideWrite reports whether the item may have been written after the given time, although the set has neither that edge
// nor a note. A state from that time must then not stand in for the database.
func (s Set) MayHideWrite(item likes.Item, after time.Time) bool {
	return s.omits(item) && !s.HasNotesSince(after)
}

// HasNotesSince reports whether the set has a note of every write since the given time. Only a long set keeps all its notes.
func (s Set) HasNotesSince(t time.Time) bool {
	return s.IsLong() && s.word(timeAt) <= t.UnixMicro()
}
