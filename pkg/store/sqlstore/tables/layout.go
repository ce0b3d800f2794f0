package tables

import (
	"context"
	"errors"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

// Spreadable returns the tables whose rows a [Layout] can spread over several databases. Initially all rows are
// in the first database.
func Spreadable() []*Table { return []*Table{TextIDs, Items} }

// Layout assigns the items and text ids of each slot to a database. Every database stores a copy of the layout,
// and refuses to read or write rows that its copy assigns to another database. The zero Layout assigns all slots
// to the first database.
type Layout struct {
	Version int64
	Home    shard.Map
	// Spread is set if each item and text id is meant to be stored in the database that owns its slot.
	Spread bool
	// Move is the layout version at which the current move began, or 0 if no move is in progress. Source is the
	// database that the rows are leaving.
	Move   int64
	Source int
}

// Divided reports whether any items and text ids are assigned to a database other than the first.
func (l *Layout) Divided() bool { return l.Home != shard.Map{} }

// InUse reports whether items and text ids are spread over several databases, or may be soon.
func (l *Layout) InUse() bool { return l.Spread || l.Move != 0 || l.Divided() }

// HandingOver reports whether the source database of a move has given up the moving slots. The target databases may not
// have taken over these slots yet.
func (l *Layout) HandingOver() bool { return l.Move != 0 && l.Version == l.Move+1 }

// Of returns the number of the database that owns a row. The table must be one of the [Spreadable] tables.
func (l *Layout) Of(t *Table, r Row) int { return l.Home.Database(SlotItem(t, r)) }

// SlotItem returns the item whose slot has a row of a [Spreadable] table.
func SlotItem(t *Table, r Row) likes.Item {
	if t == TextIDs {
		return NameItem(r.N[0])
	}
	return t.ItemOf(r)
}

// NameItem converts the key of a text id to a placeholder item. The text id is stored in that item's slot.
func NameItem(key int64) likes.Item { return likes.Item{ID: likes.ItemID(key)} }

// ErrElsewhere means that a database was asked for a row that its [Layout] assigns to another database. It is
// wrapped in an ErrUnavailable.
var ErrElsewhere = errors.New("these items or text ids are in another database, which postgres.clusters must list; `likectl slots list` shows which")

type layoutReader interface {
	Layout(ctx context.Context) (Layout, error)
}

// LayoutStore is a [Store] that can have a part of the [Spreadable] tables.
type LayoutStore interface {
	Store
	// Layout returns this database's copy of the layout.
	Layout(ctx context.Context) (Layout, error)
	// SetLayout waits for running writes of items and text ids, and then stores l. It returns ErrFenced unless the
	// stored layout has the given version or already equals l. It returns ErrNotYet if l makes this database give up
	// slots while the database has an unfinished erasure.
	SetLayout(ctx context.Context, was int64, l Layout) error
	// WriteAt is like Write, but returns ErrFenced unless the stored layout has the given version.
	WriteAt(ctx context.Context, version int64, batches ...Batch) error
	// PauseWrites makes writes of items and text ids wait until resume is called. The pause times out after a few
	// seconds. In that case resume returns an error.
	PauseWrites(ctx context.Context) (resume func() error, err error)
}

// LayoutOf returns the layout in a database or a snapshot.
func LayoutOf(ctx context.Context, r Reader) (Layout, error) {
	if db, ok := r.(layoutReader); ok {
		return db.Layout(ctx)
	}
	return Layout{}, nil
}

var errMoving = likes.Errorf(likes.ErrUnavailable, "items and text ids are being moved between databases; try again afterwards. "+
	"If that move was interrupted, run it again or end it with `likectl slots move --abort`")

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
		added := l.Version == 0 && !slices.Contains(first.Home[:], uint8(n)) //nolint:gosec // there are at most 256 databases
		if l.Move != 0 || l.Home != first.Home && !added {
			return l, errMoving
		}
	}
	return first, nil
}
