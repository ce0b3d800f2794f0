package tables

import (
	"context"
	"errors"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/shard"
)

// Spreadable returns the tables whose rows a [Layout] places. They begin in the first database.
func Spreadable() []*Table { return []*Table{TextIDs, Items} }

// Layout says which database has the items and text ids of each slot. Every database has a copy, and
// refuses to read or write the rows that its copy gives to another. The zero Layout gives all to the first.
type Layout struct {
	Version int64
	Home    shard.Map
	// Spread is set if the rows are meant to follow the slot map.
	Spread bool
	// Move is the version at which rows began to leave the database Source, or 0 if no move is unfinished.
	Move   int64
	Source int
}

// Divided reports whether a database other than the first has a slot.
func (l *Layout) Divided() bool { return l.Home != shard.Map{} }

// InUse reports whether the rows are divided, or may be soon.
func (l *Layout) InUse() bool { return l.Spread || l.Move != 0 || l.Divided() }

// HandingOver reports whether the source has given up slots that their new databases may not have taken yet.
func (l *Layout) HandingOver() bool { return l.Move != 0 && l.Version == l.Move+1 }

// Of returns the database of a row of a [Spreadable] table.
func (l *Layout) Of(t *Table, r Row) int {
	if t == TextIDs {
		return l.Home.Cluster(NameItem(r.N[0]))
	}
	return l.Home.Cluster(t.ItemOf(r))
}

// NameItem returns the item whose slot has the text id with a key.
func NameItem(key int64) likes.Item { return likes.Item{ID: likes.ItemID(key)} }

// ErrElsewhere is the cause of an ErrUnavailable from a database whose [Layout] gives a row to another.
var ErrElsewhere = errors.New("these items or text ids are in another database, which postgres.clusters must list; `likectl slots list` shows which")

type layoutReader interface {
	Layout(ctx context.Context) (Layout, error)
}

// LayoutStore is a [Store] that can have a part of the [Spreadable] tables.
type LayoutStore interface {
	Store
	// Layout returns the database's copy.
	Layout(ctx context.Context) (Layout, error)
	// SetLayout replaces the copy, after the running writes of items and text ids have ended. It returns ErrFenced
	// unless the copy has the version was, or equals l. The source of a handover returns ErrNotYet while it has
	// an unfinished erasure.
	SetLayout(ctx context.Context, was int64, l Layout) error
	// WriteAt is like Write, but returns ErrFenced unless the copy has the version.
	WriteAt(ctx context.Context, version int64, batches ...Batch) error
	// PauseWrites makes writes of items and text ids wait until resume is called. The pause also ends after some
	// seconds, and then resume fails.
	PauseWrites(ctx context.Context) (resume func() error, err error)
}

// LayoutOf returns the layout in a database or a snapshot.
func LayoutOf(ctx context.Context, r Reader) (Layout, error) {
	if db, ok := r.(layoutReader); ok {
		return db.Layout(ctx)
	}
	return Layout{}, nil
}

var errMoving = likes.Errorf(likes.ErrUnavailable, "items and text ids are being moved between databases; try again when `likectl slots list` shows no move")

// settledLayout returns the layout on which all databases agree.
func settledLayout[R Reader](ctx context.Context, all []R) (first Layout, _ error) {
	for n, db := range all {
		l, err := LayoutOf(ctx, db)
		if n == 0 {
			first = l
		}
		if err != nil {
			return l, err
		}
		added := l.Version == 0 && !slices.Contains(first.Home[:], uint8(n)) //nolint:gosec // at most 256 databases
		if l.Move != 0 || l.Home != first.Home && !added {
			return l, errMoving
		}
	}
	return first, nil
}
