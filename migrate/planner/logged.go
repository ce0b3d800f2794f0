package planner

import (
	"context"
	"encoding/json"
	"math"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
)

// logged implements [migrate.Logged] for a tier with a log.
type logged struct{ *Tier }

func (t logged) Topic() (store.Log, shard.Layout) { return t.Stores.Log, t.Config.Layout() }

func (t logged) Counts() store.Auditor { return t.Auditor }

func (t logged) Estimate(ctx context.Context) (int64, error) {
	return t.Walker.EstimateEdges(ctx, 0)
}

func (t logged) Ends(ctx context.Context) ([]store.LogBounds, error) { return t.Stores.Ends(ctx) }

func (t logged) Left(ctx context.Context, ends []store.LogBounds) (int64, error) {
	ledgers := t.Ledgers
	ledgers.Slots = *t.home()
	return ledgers.Left(ctx, ends)
}

// home returns which database has each slot. No slot moves during a migration.
func (t logged) home() *shard.Map {
	ledgers := t.Stores.Ledgers("")
	return &ledgers.Slots
}

func (t logged) Applied(ctx context.Context) ([]int64, error) {
	if t.Flush != nil {
		return t.Flush(ctx)
	}
	layout, home := t.Config.Layout(), t.home()
	least := slices.Repeat([]int64{math.MaxInt64}, layout.Partitions)
	for c, db := range t.Ledgers.Databases {
		all, err := db.Progress(ctx, t.Config.Kafka.Topic)
		if err != nil {
			return nil, err
		}
		next := make(map[int]int64)
		for _, p := range all {
			next[p.Partition] = p.Next
		}
		for p := range least {
			if layout.Holds(home, c, p) {
				least[p] = min(least[p], next[p])
			}
		}
	}
	return least, nil
}

func (t logged) Scan(ctx context.Context, cursor []byte, limit int) (rs []store.SlotEdge, next []byte, err error) {
	if registers := t.Stores.Registers; registers != nil {
		return registers.Scan(ctx, cursor, limit)
	}
	var at struct {
		Database int
		After    [4]int64
	}
	if cursor != nil {
		if err := json.Unmarshal(cursor, &at); err != nil {
			return nil, nil, err
		}
	}
	a := at.After
	rs, e, err := t.Stores.Databases[at.Database].ScanEdges(ctx,
		likes.Edge{Counter: likes.Counter(a[0]), Item: likes.Item{Type: likes.ItemType(a[1]), ID: likes.ItemID(a[2])}, User: likes.UserID(a[3])}, limit) //nolint:gosec // the values came from fields of these types
	if err != nil {
		return nil, nil, err
	}
	home := t.home() // a database may still have rows of slots that have moved elsewhere
	rs = slices.DeleteFunc(rs, func(r store.SlotEdge) bool { return home.Database(r.Item) != at.Database })
	if at.After = [4]int64{int64(e.Counter), int64(e.Item.Type), int64(e.Item.ID), int64(e.User)}; e == (likes.Edge{}) {
		if at.Database++; at.Database == len(t.Stores.Databases) {
			return rs, nil, nil
		}
	}
	next, err = json.Marshal(at)
	return rs, next, err
}

func (t logged) Get(ctx context.Context, edges []likes.Edge, out []store.EdgeAt) error {
	rows, err := t.StoredEdges(ctx, edges)
	copy(out, rows)
	return err
}

// EdgeStores implements [migrate.Divisible].
func (t logged) EdgeStores() (store.Registers, tables.Databases) {
	d := tables.Databases{Slots: *t.home()}
	for i := range t.Stores.Databases {
		d.Stores = append(d.Stores, t.Stores.Databases[i].Tables())
	}
	return t.Stores.Registers, d
}
