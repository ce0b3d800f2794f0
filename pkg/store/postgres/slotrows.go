package postgres

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
)

var _ store.SlotRows = (*Store)(nil)

// A walk looks at a range of a primary key and returns the rows of some slots, and in any
// case its last row, which says where it goes on; a row that is not of the slots is not
// mine. $1 are the slots, a byte for each, $2 how many rows are looked at; the key is from
// $3 on. No index has the slots, so a walk reads the whole table: 4 microseconds for each
// row on a machine with other things to do, 1 of them for its slot, and 2 more if it is taken.
func slotWalkSQL(table, key, columns, after string) string {
	return fmt.Sprintf(`
select %[3]s, mine, total from (
	select *, get_byte($1::bytea, likectl_slot(item_type, item_id)) = 1 as mine, row_number() over (order by %[2]s) as n, count(*) over () as total
	from (select %[3]s from %[1]s where (%[2]s) > (%[4]s) order by %[2]s limit $2::bigint) r) w
where mine or n = total order by n`, table, key, columns, after)
}

const (
	edgeKey    = "counter, item_type, item_id, user_id"
	counterKey = "counter, item_type, item_id"
	eventKey   = "event_id, counter, item_type, item_id"

	afterEdge    = "$3::smallint, $4::smallint, $5::bigint, $6::bigint"
	afterCounter = "$3::smallint, $4::smallint, $5::bigint"
	afterEvent   = "$3::uuid, $4::smallint, $5::smallint, $6::bigint"

	putEventsSQL = `
insert into tally_events (event_id, counter, item_type, item_id, at)
select * from unnest($1::uuid[], $2::smallint[], $3::smallint[], $4::bigint[], $5::timestamptz[]) as w(e, c, t, i, a)
on conflict do nothing`

	putTalliesSQL = `
insert into counters as c (counter, item_type, item_id, count, version)
select c, t, i, k, 1 from unnest($1::smallint[], $2::smallint[], $3::bigint[], $4::bigint[]) as w(c, t, i, k)
on conflict (counter, item_type, item_id) do update set count = excluded.count, version = c.version + 1 where c.count <> excluded.count`

	homeSQL = "select home, cluster from likectl_slots for share"

	slotSizesSQL = `
select likectl_slot(item_type, item_id), count(*), coalesce(sum(count) filter (where counter = any($1::int[])), 0)::bigint from counters group by 1`
	slotBytesSQL = `
select (pg_total_relation_size('counters') + pg_total_relation_size('tally_events')
	+ (select coalesce(sum(pg_total_relation_size(oid)), 0) from (` + edgeTablesSQL + `) t))::bigint`
)

// walkSlots runs a walk; row takes one row and says how many rows were looked at.
func (s *Store) walkSlots(ctx context.Context, what, query string, limit int, args []any, row func(pgx.Rows) (total int64, err error)) (more bool, err error) {
	if err := store.CheckWalk(limit); err != nil {
		return false, err
	}
	var total int64
	err = s.patiently(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, query, args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			if total, err = row(rows); err != nil {
				return err
			}
		}
		return rows.Err()
	})
	if err != nil {
		return false, s.readErr(what, err)
	}
	return total == int64(limit), nil
}

// SlotEdges implements [store.SlotRows].
func (s *Store) SlotEdges(ctx context.Context, of *shard.Set, after likes.Edge, limit int) (page store.SlotPage[store.SlotEdge, likes.Edge], err error) {
	args := append([]any{setBytes(of), limit}, edgeArgs(after)...)
	page.Rows = make([]store.SlotEdge, 0, limit)
	page.More, err = s.walkSlots(ctx, "walk over the edges of slots", slotEdgesSQL, limit, args, func(rows pgx.Rows) (total int64, err error) {
		var e store.SlotEdge
		var mine bool
		err = rows.Scan(&e.Counter, &e.Item.Type, &e.Item.ID, &e.User, &e.Liked, &e.Clock, &e.LikedAt, &mine, &total)
		if e.LikedAt = e.LikedAt.UTC(); mine {
			page.Rows = append(page.Rows, e)
		}
		page.Next = e.Edge
		return total, err
	})
	return page, err
}

var (
	slotEdgesSQL    = slotWalkSQL("edges", edgeKey, edgeKey+", liked, clock, liked_at", afterEdge)
	slotEventsSQL   = slotWalkSQL("tally_events", eventKey, eventKey+", at", afterEvent)
	slotCountersSQL = slotWalkSQL("counters", counterKey, counterKey+", count", afterCounter)
)

func edgeArgs(e likes.Edge) []any {
	return []any{int16(e.Counter), int16(e.Item.Type), int64(e.Item.ID), int64(e.User)}
}

func keyArgs(k store.Key) []any { return []any{int16(k.Counter), int16(k.Item.Type), int64(k.Item.ID)} }

func eventArgs(a store.Add) []any { return append([]any{[16]byte(a.Event)}, keyArgs(a.Key)...) }

// SlotEvents implements [store.SlotRows].
func (s *Store) SlotEvents(ctx context.Context, of *shard.Set, after store.Add, limit int) (page store.SlotPage[store.Add, store.Add], err error) {
	args := append([]any{setBytes(of), limit}, eventArgs(after)...)
	page.Rows = make([]store.Add, 0, limit)
	page.More, err = s.walkSlots(ctx, "walk over the events of slots", slotEventsSQL, limit, args, func(rows pgx.Rows) (total int64, err error) {
		var a store.Add
		var mine bool
		err = rows.Scan((*[16]byte)(&a.Event), &a.Counter, &a.Item.Type, &a.Item.ID, &a.At, &mine, &total)
		if a.At = a.At.UTC(); mine {
			page.Rows = append(page.Rows, a)
		}
		page.Next = a
		return total, err
	})
	return page, err
}

// SlotCounters implements [store.SlotRows].
func (s *Store) SlotCounters(ctx context.Context, of *shard.Set, after store.Key, limit int) (page store.SlotPage[store.Counted, store.Key], err error) {
	args := append([]any{setBytes(of), limit}, keyArgs(after)...)
	page.Rows = make([]store.Counted, 0, limit)
	page.More, err = s.walkSlots(ctx, "walk over the counters of slots", slotCountersSQL, limit, args, func(rows pgx.Rows) (total int64, err error) {
		var c store.Counted
		var mine bool
		if err = rows.Scan(&c.Counter, &c.Item.Type, &c.Item.ID, &c.N, &mine, &total); mine {
			page.Rows = append(page.Rows, c)
		}
		page.Next = c.Key
		return total, err
	})
	return page, err
}

// PutEvents implements [store.SlotRows].
func (s *Store) PutEvents(ctx context.Context, adds []store.Add) error {
	if len(adds) == 0 {
		return nil
	}
	n := len(adds)
	ids, counters, types, items, ats := make([][16]byte, n), make([]int16, n), make([]int16, n), make([]int64, n), make([]time.Time, n)
	for i, a := range adds {
		ids[i], counters[i], types[i], items[i], ats[i] = a.Event, int16(a.Counter), int16(a.Item.Type), int64(a.Item.ID), a.At
	}
	return s.transact(ctx, fmt.Sprintf("remember %d events", n), func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, putEventsSQL, ids, counters, types, items, ats)
		return err
	})
}

// PutTallies implements [store.SlotRows].
func (s *Store) PutTallies(ctx context.Context, counts []store.Counted) error {
	if len(counts) == 0 {
		return nil
	}
	n := len(counts)
	counters, types, items, ns := make([]int16, n), make([]int16, n), make([]int64, n), make([]int64, n)
	for i, c := range counts {
		if likes.CheckSet(c.Counter) == nil {
			return likes.Errorf(likes.ErrInvalid, "counts[%d] is of edges, which say what it is; nothing was changed", i)
		}
		counters[i], types[i], items[i], ns[i] = int16(c.Counter), int16(c.Item.Type), int64(c.Item.ID), c.N
	}
	return s.transact(ctx, fmt.Sprintf("set %d counters", n), func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, putTalliesSQL, counters, types, items, ns)
		return err
	})
}

// dropSlotsSQL removes what a walk of one table finds, and returns its last key and how
// many rows it has looked at and removed.
func dropSlotsSQL(table, key, after string) string {
	var same []string
	for column := range strings.SplitSeq(key, ", ") {
		same = append(same, "t."+column+" = w."+column)
	}
	return fmt.Sprintf(`
with w as materialized (
	select *, get_byte($1::bytea, likectl_slot(item_type, item_id)) = 1 as mine, row_number() over (order by %[2]s) as n, count(*) over () as total
	from (select %[2]s from %[1]s where (%[2]s) > (%[3]s) order by %[2]s limit $2::bigint) r),
d as (
	delete from %[1]s t using (select * from w where mine) w where %[4]s returning 1)
select %[2]s, total, (select count(*) from d) from w where n = total`, table, key, after, strings.Join(same, " and "))
}

var (
	dropEdgesSQL    = dropSlotsSQL("edges", edgeKey, afterEdge)
	dropCountersSQL = dropSlotsSQL("counters", counterKey, afterCounter)
	dropEventsSQL   = dropSlotsSQL("tally_events", eventKey, afterEvent)
)

// DropSlots implements [store.SlotRows]. The map is locked until the rows are gone: no
// placing comes between.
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
		next = after
		var total int64
		var err error
		switch after.Table {
		case store.SlotEdges:
			err = tx.QueryRow(ctx, dropEdgesSQL, append([]any{setBytes(of), limit}, edgeArgs(after.Edge)...)...).
				Scan(&next.Edge.Counter, &next.Edge.Item.Type, &next.Edge.Item.ID, &next.Edge.User, &total, &dropped)
		case store.SlotCounters:
			key := store.KeyOf(after.Edge)
			err = tx.QueryRow(ctx, dropCountersSQL, append([]any{setBytes(of), limit}, keyArgs(key)...)...).
				Scan(&next.Edge.Counter, &next.Edge.Item.Type, &next.Edge.Item.ID, &total, &dropped)
		case store.SlotEvents:
			e := &next.Event
			err = tx.QueryRow(ctx, dropEventsSQL, append([]any{setBytes(of), limit}, eventArgs(after.Event)...)...).
				Scan((*[16]byte)(&e.Event), &e.Counter, &e.Item.Type, &e.Item.ID, &total, &dropped)
		default:
			return nil
		}
		none, err := noRow(err)
		if none || total < int64(limit) {
			next = store.SlotCursor{Table: after.Table + 1}
		}
		return err
	})
	if err != nil {
		return after, 0, err
	}
	return next, dropped, nil
}

// SlotSizes implements [store.SlotRows].
func (s *Store) SlotSizes(ctx context.Context) (sizes [shard.Slots]store.SlotSize, bytes int64, err error) {
	err = s.patiently(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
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

// setBytes has a byte for each slot, 1 for those of the set.
func setBytes(of *shard.Set) []byte {
	b := make([]byte, shard.Slots)
	for i, in := range of {
		if in {
			b[i] = 1
		}
	}
	return b
}
