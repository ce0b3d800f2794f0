package store

import (
	"context"

	"likectl/pkg/likes"
)

// CellKey names one cell of a shared cache: the counter of an item (User 0) or
// one edge.
type CellKey = likes.Edge

// CellValue is what a cell holds: of a counter its count, of an edge its state.
type CellValue struct {
	// Epoch and Version order the values of one cell, Epoch first. The version of
	// a count is [likes.CountVersion].N, that of an edge its clock.
	Epoch   likes.Epoch
	Version int64
	// N is the count, of an edge 1 if it is liked and else 0.
	N int64
}

// Before says whether v is older than o.
func (v CellValue) Before(o CellValue) bool {
	return v.Epoch < o.Epoch || v.Epoch == o.Epoch && v.Version < o.Version
}

// YieldsTo says whether o takes v's place in a cell: if it is newer, or of an edge if it is
// the unlike of the same clock, which wins as in every register.
func (v CellValue) YieldsTo(o CellValue, edge bool) bool {
	return v.Before(o) || edge && !o.Before(v) && v.N != 0 && o.N == 0
}

// Cell is what a read found in a cell.
type Cell struct {
	CellValue
	// Present: there is a value, written in the history that the cache's node is
	// in now. Nothing else is set without it but Err.
	Present bool
	// Marked: operations have marked the cell, so that what an edge is may be
	// changing. Counters are not asked for marks.
	Marked bool
	// Err: the cell's node could not be asked.
	Err error
}

// MarkID names one operation that marks cells. Ids are never used twice, by any
// process.
type MarkID [16]byte

type repeated struct{}

// Repeated returns a context for reads of counters that will be read again soon. [Cells.Get] may then
// arrange to hear of changes instead of fetching each value. Its answers are the same, except that a
// value may be given for a minute after it has expired.
func Repeated(ctx context.Context) context.Context { return context.WithValue(ctx, repeated{}, true) }

// IsRepeated says whether the context is from [Repeated].
func IsRepeated(ctx context.Context) bool { return ctx.Value(repeated{}) != nil }

// Cells is a cache that instances share. A cell holds a value and, beside it under
// the same expiry, the marks of operations that are going to change it: whoever
// offers a value for an empty cell must still have the mark there that it placed
// before it read or wrote the truth. So a value never appears after something that
// made it old was forgotten with the cell. tiers/tier2 says what the protocol is
// and why each rule is needed.
//
// All methods are safe for concurrent use, ask each node once per call, and answer
// by position; a node that is away fails its own cells only.
type Cells interface {
	// Get reads cells. A value of another history (a replica was promoted, an old
	// copy was restored) is as good as none.
	Get(ctx context.Context, keys []CellKey, out []Cell)
	// Mark puts a mark into each cell, also into empty ones. An error says that the
	// mark may or may not be there, which is safe.
	Mark(ctx context.Context, id MarkID, keys []CellKey, out []error)
	// Put offers a value to each cell and takes the mark away. A present value gives way
	// as [CellValue.YieldsTo] says; an empty cell takes the value only
	// if the mark was still in it, and else loses all its marks. The zero MarkID is
	// an offer without a mark. Nil says that the cell does not hold anything older
	// than the offered value.
	Put(ctx context.Context, id MarkID, keys []CellKey, values []CellValue, out []error)
	// Drop empties cells, of values and of marks: for values that cannot be right. An
	// error says that a cell may not be empty.
	Drop(ctx context.Context, keys []CellKey, out []error)
}
