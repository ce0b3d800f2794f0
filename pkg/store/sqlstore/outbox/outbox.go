// Package outbox defines how the SQL stores record their writes for the change feed (pkg/changes).
//
// While recording is on, each transaction that writes edges or tallies also adds one row to the database's outbox table.
// That row holds all of the transaction's writes, which costs far less than one row per write. The row gets its id while
// the edges are locked. For any one edge, the order of the ids is therefore the order of the commits.
package outbox

import (
	"bytes"
	"context"
	"math"
	"math/rand/v2"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Store is a database with the [tables.Derived] tables.
type Store interface {
	// Recording reports whether writes go to the outbox.
	Recording(ctx context.Context) (bool, error)
	// Record starts or stops recording, for all processes. If the state changes and keep is false, it also empties the
	// derived tables, which would lack the changes made while recording is off.
	Record(ctx context.Context, on, keep bool) error
	// Mark adds a marker row to the outbox and returns its id. It returns 0 if recording is off.
	Mark(ctx context.Context, k Kind) (int64, error)
	// ReadRows returns up to limit rows from the start of a range, in id order. It reads one snapshot.
	ReadRows(ctx context.Context, r Range, limit int) ([]Row, error)
	// EditRows applies an edit in one transaction. It returns false if the edit's condition fails.
	EditRows(ctx context.Context, e Edit) (bool, error)
}

// Follower is a [Store] that must skip deleted rows when its outbox is polled.
type Follower interface{ FollowOutbox() Reader }

// Reader returns the first rows of an outbox, like [Store.ReadRows]. It is not safe for concurrent use.
type Reader func(ctx context.Context, limit int) ([]Row, error)

// Row is a row of a derived table.
type Row struct {
	Table *tables.Table
	ID    int64
	Data  []byte
}

// Range is the rows of a table with ids from From to To, inclusive.
type Range struct {
	Table    *tables.Table
	From, To int64
}

// All returns the range of a whole table.
func All(t *tables.Table) Range { return Range{t, math.MinInt64, math.MaxInt64} }

// Get returns the data of one row, or nil.
func Get(ctx context.Context, db Store, t *tables.Table, id int64) ([]byte, error) {
	rows, err := db.ReadRows(ctx, Range{t, id, id}, 1)
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0].Data, err
}

// Walk calls f with each row of a range.
func Walk(ctx context.Context, db Store, r Range, f func(Row) error) error {
	const page = 200
	for {
		rows, err := db.ReadRows(ctx, r, page)
		for i := 0; err == nil && i < len(rows); i++ {
			err, r.From = f(rows[i]), rows[i].ID+1
		}
		if err != nil || len(rows) < page {
			return err
		}
	}
}

// Rewrite replaces the data of each row of a table. It skips a row that is changed or deleted meanwhile.
func Rewrite(ctx context.Context, db Store, t *tables.Table, edit func(Row) []byte) error {
	return Walk(ctx, db, All(t), func(r Row) (err error) {
		if data := edit(r); !bytes.Equal(data, r.Data) {
			_, err = db.EditRows(ctx, Edit{If: &r, Put: []Row{{t, r.ID, data}}})
		}
		return err
	})
}

// Edit deletes rows and then writes others.
type Edit struct {
	// If is an optional condition for the edit. The stored row must contain If.Data, or must not exist if If.Data is nil.
	If     *Row
	Delete []Range
	Put    []Row
	// Wipe also removes the old data from the write-ahead log, where the store can do that.
	Wipe bool
	// Batches are further writes, to tables of any shape.
	Batches []tables.Batch
}

// Drain waits until everything that the database has recorded so far is in the feed. It calls
// tick between polls.
func Drain(ctx context.Context, db Store, tick func(context.Context) error) error {
	const patience = 30 * time.Second
	id, err := db.Mark(ctx, Barrier)
	for began := time.Now(); err == nil && id != 0; err = retry.Sleep(ctx, 20*time.Millisecond) {
		if data, err := Get(ctx, db, tables.Outbox, id); err != nil || data == nil {
			return err
		}
		if time.Since(began) > patience {
			return likes.Errorf(likes.ErrUnavailable, "the change feed has not caught up in %v; check that a server with changes.enabled or top.enabled runs", patience)
		}
		if err := tick(ctx); err != nil {
			return err
		}
	}
	return err
}

// RecordRepair tells the feed that a count has changed without a write.
func RecordRepair(ctx context.Context, db Store, k store.Key) error {
	on, err := db.Recording(ctx)
	if on {
		_, err = db.EditRows(ctx, Edit{Put: []Row{RepairRow(k)}})
	}
	return err
}

// RepairRow returns the outbox row for repaired counts. Its order does not matter, so it gets a random id below those of
// the writes.
func RepairRow(keys ...store.Key) Row {
	var entries []byte
	for _, k := range keys {
		entries = Entry{Edge: store.CacheKeyOf(k), Before: NotLiked, After: NotLiked}.Append(entries)
	}
	return Row{Table: tables.Outbox, ID: -rand.Int64(), Data: SQL.Row(entries)}
}

// Repaired reports whether the entry comes from [RecordRepair].
func (e Entry) Repaired() bool { return e.User == 0 && !e.Counter.IsTally() }
