package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
)

var _ store.SlotRows = (*Store)(nil)

const (
	homeSQL = "select home, cluster from likectl_slots for share"

	slotSizesSQL = `
select likectl_slot(item_type, item_id), count(*) filter (where shard = 0), coalesce(sum(count) filter (where counter = any($1::int[])), 0)::bigint
from (select counter, item_type, item_id, 0 as shard, count from counters union all select counter, item_type, item_id, shard, count from edge_counts) c group by 1`
	slotBytesSQL = `
select (pg_total_relation_size('counters') + pg_total_relation_size('edge_counts') + pg_total_relation_size('tally_events')
	+ (select coalesce(sum(pg_total_relation_size(oid)), 0) from (` + edgeTablesSQL + `) t))::bigint`
)

// scanSlots examines up to limit rows after a key, and returns the ones in the given slots. Slots are not
// indexed, so a complete scan reads all keys. Only the rows in the slots cost a page of the table.
func scanSlots(ctx context.Context, tx pgx.Tx, t *tables.Table, of *shard.Set, after tables.Row, limit int) (page store.SlotPage[tables.Row, tables.Row], err error) {
	scan, args := scanSQL(&tables.Table{Name: t.Name, Keys: t.Keys, Columns: t.KeyColumns()}, &after, limit)
	// Always return the last row examined, even if it is in another slot. Its key is where the next page starts, and
	// its row number shows whether more rows follow.
	query := fmt.Sprintf(`
select %s, n from (select *, row_number() over (order by %s) as n, count(*) over () as total from (%s) r) k
cross join lateral (select %[1]s from %[4]s t where %[5]s offset 0) t
where n = total or get_byte($%[6]d::bytea, likectl_slot(k.item_type, k.item_id)) = 1 order by n`,
		tables.Names("t.", t.Columns), tables.Names("", t.KeyColumns()), scan, t.Name, sameKey(t), len(args)+1)
	rows, err := queryRows(ctx, tx, query, append(args, setBytes(of))...)
	if page.Next = after; len(rows) > 0 {
		page.Next = rows[len(rows)-1]
		page.More = page.Next.N[len(t.Columns)] == int64(limit)
	}
	page.Rows = slices.DeleteFunc(rows, func(r tables.Row) bool { return !of[shard.Slot(t.ItemOf(r))] })
	return page, err
}

func (s *Store) slotRows(ctx context.Context, t *tables.Table, of *shard.Set, after tables.Row, limit int) (page store.SlotPage[tables.Row, tables.Row], err error) {
	if err := store.CheckWalk(limit); err != nil {
		return store.SlotPage[tables.Row, tables.Row]{}, err
	}
	err = s.withLongTx(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) (err error) {
		page, err = scanSlots(ctx, tx, t, of, after, limit)
		return err
	})
	if err != nil {
		return page, s.readErr("scan the "+t.Name+" of slots", err)
	}
	return page, nil
}

// SlotEdges implements [store.SlotRows].
func (s *Store) SlotEdges(ctx context.Context, of *shard.Set, after likes.Edge, limit int) (store.SlotPage[store.SlotEdge, likes.Edge], error) {
	p, err := s.slotRows(ctx, tables.Edges, of, tables.EdgeRow(store.SlotEdge{Edge: after}), limit)
	return store.SlotPage[store.SlotEdge, likes.Edge]{Rows: tables.Map(p.Rows, tables.EdgeOf), Next: tables.EdgeOf(p.Next).Edge, More: p.More}, err
}

// SlotEvents implements [store.SlotRows].
func (s *Store) SlotEvents(ctx context.Context, of *shard.Set, after store.Add, limit int) (store.SlotPage[store.Add, store.Add], error) {
	p, err := s.slotRows(ctx, tables.Events, of, eventRow(after), limit)
	return store.SlotPage[store.Add, store.Add]{Rows: tables.Map(p.Rows, eventOf), Next: eventOf(p.Next), More: p.More}, err
}

// SlotCounters implements [store.SlotRows].
func (s *Store) SlotCounters(ctx context.Context, of *shard.Set, after store.Key, limit int) (store.SlotPage[store.Counted, store.Key], error) {
	p, err := s.slotRows(ctx, tables.Counters, of, tables.CountRow(store.Counted{Key: after}), limit)
	return store.SlotPage[store.Counted, store.Key]{Rows: tables.Map(p.Rows, tables.CountOf), Next: tables.CountOf(p.Next).Key, More: p.More}, err
}

func eventRow(a store.Add) tables.Row {
	return tables.Row{Bytes: string(a.Event[:]), N: [9]int64{0, int64(a.Counter), int64(a.Item.Type), int64(a.Item.ID), a.At.UnixMicro()}}
}

func eventOf(r tables.Row) store.Add {
	a := store.Add{Key: store.Key{Counter: likes.Counter(r.N[1]), Item: tables.Events.ItemOf(r)}, At: time.UnixMicro(r.N[4]).UTC()}
	copy(a.Event[:], r.Bytes)
	return a
}

// PutEvents implements [store.SlotRows].
func (s *Store) PutEvents(ctx context.Context, adds []store.Add) error {
	return s.putRows(ctx, tables.Events, tables.Map(adds, eventRow), "nothing")
}

// PutTallies implements [store.SlotRows].
func (s *Store) PutTallies(ctx context.Context, counts []store.Counted) error {
	if i := slices.IndexFunc(counts, func(c store.Counted) bool { return !c.Counter.IsTally() }); i >= 0 {
		return likes.Errorf(likes.ErrInvalid, "counts[%d] is not a tally, and follows from its edges; nothing was changed", i)
	}
	return s.putRows(ctx, tables.Counters, tables.Map(counts, tables.CountRow),
		"update set count = excluded.count, version = t.version + 1 where t.count <> excluded.count")
}

func (s *Store) putRows(ctx context.Context, t *tables.Table, rows []tables.Row, onConflict string) error {
	return s.transact(ctx, "copy rows of "+t.Name, func(tx pgx.Tx) error {
		// A copied row is no change that the move has to compare again.
		if _, err := tx.Exec(ctx, "set local "+copierSetting+" = 'on'"); err != nil {
			return err
		}
		_, err := insertRows(ctx, tx, t, rows, onConflict)
		return err
	})
}

// DropSlots implements [store.SlotRows]. It locks the slot map, so that ownership cannot change during the deletion.
func (s *Store) DropSlots(ctx context.Context, of *shard.Set, after store.SlotCursor, limit int) (next store.SlotCursor, dropped int, err error) {
	if err := store.CheckWalk(limit); err != nil {
		return after, 0, err
	}
	err = s.transact(ctx, "remove rows of slots that were moved away", func(tx pgx.Tx) error {
		var home []byte
		var cluster int
		if err := tx.QueryRow(ctx, homeSQL).Scan(&home, &cluster); err != nil {
			return fmt.Errorf("read the map of slots: %w", err)
		}
		for slot, in := range of {
			if in && int(home[slot]) == cluster {
				return &refusedError{likes.Errorf(likes.ErrInvalid, "slot %d is at home in %s; nothing was removed", slot, s.place)}
			}
		}
		t, key := tables.Edges, tables.EdgeRow(store.SlotEdge{Edge: after.Edge})
		switch next = after; after.Table {
		case store.SlotEdges:
		case store.SlotCounters: // a counter's key is a prefix of an edge's key
			t = tables.Counters
		case store.SlotEvents:
			t, key = tables.Events, eventRow(after.Event)
		default:
			return nil
		}
		page, err := scanSlots(ctx, tx, t, of, key, limit)
		switch dropped = len(page.Rows); {
		case err != nil:
			return err
		case !page.More:
			next = store.SlotCursor{Table: after.Table + 1}
		case t == tables.Events:
			next.Event = eventOf(page.Next)
		default:
			next.Edge = tables.EdgeOf(t.Key(page.Next)).Edge
		}
		query, args := deleteSQL(t, page.Rows)
		_, err = tx.Exec(ctx, query, args...)
		return err
	})
	if err != nil {
		return after, 0, err
	}
	return next, dropped, nil
}

// SlotSizes implements [store.SlotRows].
func (s *Store) SlotSizes(ctx context.Context) (sizes [shard.Slots]store.SlotSize, bytes int64, err error) {
	err = s.withLongTx(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "set local enable_seqscan = on"); err != nil {
			return err
		}
		rows, err := tx.Query(ctx, slotSizesSQL, setCounters())
		if err != nil {
			return err
		}
		var slot int
		var size store.SlotSize
		_, err = pgx.ForEachRow(rows, []any{&slot, &size.Counters, &size.Edges}, func() error {
			sizes[slot] = size
			return nil
		})
		if err != nil {
			return err
		}
		return tx.QueryRow(ctx, slotBytesSQL).Scan(&bytes)
	})
	if err != nil {
		return sizes, 0, s.readErr("count what slots have", err)
	}
	return sizes, bytes, nil
}

// setBytes encodes a set as one byte per slot, which is 1 if the slot is in the set.
func setBytes(of *shard.Set) []byte {
	b := make([]byte, shard.Slots)
	for i, in := range of {
		if in {
			b[i] = 1
		}
	}
	return b
}
