package itemmerge

import (
	"context"
	"slices"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Recorder writes the table of item merges.
type Recorder interface {
	// PutItemMerge durably records a merge. It returns false if the source item is already merged into a different target.
	PutItemMerge(ctx context.Context, from, into likes.Item, finished bool) (stored bool, err error)
	DeleteItemMerge(ctx context.Context, from likes.Item) error
}

// Records says which item was merged into which. A nil *Records remembers nothing.
type Records struct {
	Recorder Recorder
	// Databases lists all databases. The first database holds the table of item merges.
	Databases []tables.Store
}

// record describes an item's merge. The zero record means that the item was not merged. A finished record without a
// target means that the item was restored, after a merge or a deletion.
type record struct {
	into     likes.Item
	finished bool
}

func (r record) exists() bool { return r.into != likes.Item{} }

func recordOf(row tables.Row) record {
	return record{likes.Item{Type: likes.ItemType(row.N[2]), ID: likes.ItemID(row.N[3])}, row.N[4] != 0}
}

func keyOf(item likes.Item) tables.Row {
	return tables.Row{N: [9]int64{int64(item.Type), int64(item.ID)}}
}

func (r *Records) put(ctx context.Context, from likes.Item, merge record) error {
	if r == nil {
		return nil
	}
	if !merge.exists() {
		return r.Recorder.DeleteItemMerge(ctx, from)
	}
	stored, err := r.Recorder.PutItemMerge(ctx, from, merge.into, merge.finished)
	if err == nil && !stored {
		return errMergedElsewhere
	}
	return err
}

// end records that an item was restored. Without any record, [Records.unrecorded] would find the merge again.
func (r *Records) end(ctx context.Context, from likes.Item) error {
	err := r.Recorder.DeleteItemMerge(ctx, from)
	if err == nil {
		_, err = r.Recorder.PutItemMerge(ctx, from, likes.Item{}, true)
	}
	return err
}

func (r *Records) rows(ctx context.Context, items []likes.Item) ([]tables.Row, error) {
	keys := tables.Map(items, keyOf)
	slices.SortFunc(keys, tables.ItemMerges.Compare)
	return r.Databases[0].Get(ctx, tables.ItemMerges, slices.Compact(keys))
}

func (r *Records) get(ctx context.Context, from likes.Item) (record, error) {
	if r == nil {
		return record{}, nil
	}
	rows, err := r.Databases[0].Get(ctx, tables.ItemMerges, []tables.Row{keyOf(from)})
	if err != nil {
		return record{}, err
	}
	if len(rows) > 0 {
		return recordOf(rows[0]), nil
	}
	return r.unrecorded(ctx, from)
}

// unrecorded detects a merge made by an earlier release, which did not record merges. Such a merge copied the
// source's tallies to the target as [store.StartingTotal] rows, and those rows identify the source.
func (r *Records) unrecorded(ctx context.Context, from likes.Item) (record, error) {
	none := store.StartingTotal{From: from}
	event, at := none.Event(), tables.Events.Index("at")
	for _, db := range r.Databases {
		rows, err := db.Scan(ctx, tables.Events, &tables.Row{Bytes: string(event[:])}, likes.MaxCounterID)
		if err != nil {
			return record{}, err
		}
		for _, row := range rows {
			if row.Bytes == string(event[:]) && row.N[at] > none.At().UnixMicro() {
				return record{into: tables.Events.ItemOf(row), finished: true}, nil
			}
		}
	}
	return record{}, nil
}

// Unfinished returns the merges that are running or were interrupted.
func (r *Records) Unfinished(ctx context.Context) (merges []Request, err error) {
	err = tables.Walk(ctx, r.Databases[0], tables.ItemMerges, func(rows []tables.Row) error {
		for _, row := range rows {
			if merge := recordOf(row); !merge.finished {
				merges = append(merges, Request{From: tables.ItemMerges.ItemOf(row), Into: merge.into})
			}
		}
		return nil
	})
	return merges, err
}

// Merged returns a merge path for each given item that was merged. The path leads from that item to
// the item that now holds its likes.
func (s Stores) Merged(ctx context.Context, items []likes.Item) (map[likes.Item][]likes.Item, error) {
	db, paths := s.Records.Databases[0], map[likes.Item][]likes.Item{}
	if some, err := db.Scan(ctx, tables.ItemMerges, nil, 1); err != nil || len(some) == 0 {
		return paths, err
	}
	rows, err := s.Records.rows(ctx, items)
	for _, row := range rows {
		path, err := s.follow(ctx, tables.ItemMerges.ItemOf(row))
		if err != nil {
			return nil, err
		}
		if len(path) > 1 {
			paths[path[0]] = path
		}
	}
	return paths, err
}

// follow extends a chain of merges. While the last item of path has been merged, it appends that item's target. It
// stops at an item that was never merged or was restored.
func (s Stores) follow(ctx context.Context, path ...likes.Item) ([]likes.Item, error) {
	for {
		last, err := s.state(ctx, path[len(path)-1])
		if err != nil || !last.merged() {
			return path, err
		}
		if slices.Contains(path, last.into) {
			return nil, errCycle
		}
		path = append(path, last.into)
	}
}

// state holds an item's visibility settings and its merge record.
type state struct {
	visibility.Facts
	record
}

func (s state) restored() bool { return s.finished && (!s.exists() || s.State != visibility.Deleted) }
func (s state) merged() bool   { return s.exists() && !s.restored() }

func (s Stores) state(ctx context.Context, item likes.Item) (state, error) {
	var facts [1]visibility.Facts
	merge, err := s.Records.get(ctx, item)
	if err == nil {
		err = s.Catalog.Facts(ctx, visibility.Anonymous, []likes.Item{item}, facts[:])
	}
	return state{facts[0], merge}, err
}
