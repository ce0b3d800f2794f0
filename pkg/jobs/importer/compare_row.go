package importer

import (
	"cmp"
	"encoding/binary"
	"strings"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// edgeRow is the state that the source gives an edge in a [Comparison]. An edge without a row is an unlike without a clock.
// The fields are exported for the encoder of a [spool].
type edgeRow struct {
	Edge    likes.Edge
	Clock   likes.Clock
	Line    int64
	LikedAt int64 // Unix microseconds
	// NewIDs has those text ids that the store lacks. Edge has the keys that they would get.
	NewIDs textIDs
	// MergedFrom is the item that the source names. It is zero unless a merge of the item or the user has changed Edge.
	MergedFrom likes.Item

	Liked bool
	// Scanned is set if the scan has found the edge liked, and Matched if the source's like and its time agree with that.
	Scanned, Matched bool
	// ItemAbsent is set if the source has no row at all for the edge's item and counter.
	ItemAbsent bool
	// Outvoted is set if the row stands for a vote of the source for a rival counter.
	Outvoted bool

	// firstLikedAt is the time of the earliest like that [uniteSuspects] has joined to this one, or 0.
	firstLikedAt int64
}

func (r edgeRow) isMerged() bool { return r.MergedFrom != likes.Item{} }

// named returns the edge on the item that the source names. A like is imported there, because that item has the tombstones
// from before its merge. A merged user's tombstones have moved with the likes.
func (r edgeRow) named() likes.Edge {
	if r.isMerged() {
		r.Edge.Item = r.MergedFrom
	}
	return r.Edge
}

// compareRows orders rows by edge, and those of one edge from the earliest to the latest.
func compareRows(a, b edgeRow) int {
	if order := a.Edge.Compare(b.Edge); order != 0 {
		return order
	}
	return cmp.Or(cmp.Compare(a.Clock, b.Clock), cmp.Compare(a.Line, b.Line))
}

func (r *edgeRow) flags() [5]*bool {
	return [...]*bool{&r.Liked, &r.Scanned, &r.Matched, &r.ItemAbsent, &r.Outvoted}
}

func encodeRow(r edgeRow) ([]byte, error) {
	var flags int64
	for bit, isSet := range r.flags() {
		if *isSet {
			flags |= 1 << bit
		}
	}

	b := make([]byte, 0, 64)
	for _, n := range [...]int64{
		int64(r.Edge.Counter), int64(r.Edge.Item.Type), int64(r.Edge.Item.ID), int64(r.Edge.User),
		int64(r.MergedFrom.Type), int64(r.MergedFrom.ID), int64(r.Clock), r.Line, r.LikedAt, flags,
	} {
		b = binary.AppendVarint(b, n)
	}
	return append(b, r.NewIDs[ids.Users]+"\n"+r.NewIDs[ids.Items]...), nil // no id has a line break
}

func decodeRow(b []byte) (r edgeRow, _ error) {
	next := func() int64 {
		n, size := binary.Varint(b)
		b = b[size:]
		return n
	}
	r.Edge.Counter = likes.Counter(next())
	r.Edge.Item.Type = likes.ItemType(next())
	r.Edge.Item.ID = likes.ItemID(next())
	r.Edge.User = likes.UserID(next())
	r.MergedFrom.Type = likes.ItemType(next())
	r.MergedFrom.ID = likes.ItemID(next())
	r.Clock = likes.Clock(next())
	r.Line = next()
	r.LikedAt = next()

	flags := next()
	for bit, isSet := range r.flags() {
		*isSet = flags&(1<<bit) != 0
	}
	r.NewIDs[ids.Users], r.NewIDs[ids.Items], _ = strings.Cut(string(b), "\n")
	return r, nil
}
