package regionsync

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sqlstore/tables"
)

// tallies returns the work that finds view and share totals that are lower in p.to than in p.from. A total
// cannot be repaired, because it does not show which events each region has counted.
func (p pair) tallies() ranges.Work {
	return p.scanning(tables.Counters, &suspects[tables.Row]{lacking: p.lowerTallies})
}

func (p pair) lowerTallies(ctx context.Context, rows []tables.Row) ([]tables.Row, error) {
	has, err := rowsBySlot(ctx, p.to, tables.Counters, rows)
	return slices.DeleteFunc(slices.Clone(rows), func(r tables.Row) bool {
		want := tables.CountOf(r)
		return !want.Counter.IsTally() || tables.CountOf(*cmp.Or(has[tables.Counters.Key(r)], &tables.Row{})).N >= want.N
	}), err
}

// events returns the work that finds individual views and shares that p.to lacks.
func (p pair) events() ranges.Work {
	return p.scanning(tables.Events, &suspects[tables.Row]{lacking: p.lackingEvents, repair: p.copyEvents})
}

// tallyEvent is a row of [tables.Events].
type tallyEvent struct {
	store.Key
	id      likes.EventID
	applied time.Time
}

func eventOf(r tables.Row) tallyEvent {
	return tallyEvent{store.Key{Counter: likes.Counter(r.N[1]), Item: tables.Events.ItemOf(r)}, likes.EventID([]byte(r.Bytes)), time.UnixMicro(r.N[4])}
}

func (e tallyEvent) counter() tables.Row {
	return tables.Counters.Key(tables.CountRow(store.Counted{Key: e.Key}))
}

// createdAt returns the timestamp in the event's id if that is a version 7 UUID, and otherwise the zero time.
func (e tallyEvent) createdAt() time.Time {
	if e.id[6]>>4 != 7 {
		return time.Time{}
	}
	return time.UnixMilli(int64(binary.BigEndian.Uint64(e.id[:]) >> 16))
}

// startingTotal is the inverse of [store.StartingTotal.Event].
func (e tallyEvent) startingTotal() (t store.StartingTotal, ok bool) {
	if t = (store.StartingTotal{Key: e.Key, N: store.StartingTotalAt(e.applied)}); e.id != store.StartingEvent() {
		t.From = likes.Item{Type: likes.ItemType(binary.BigEndian.Uint16(e.id[6:])), ID: likes.ItemID(binary.BigEndian.Uint64(e.id[8:]))}
	}
	return t, t.At().Equal(e.applied)
}

// lackingEvents returns the events that region p.to lacks. Regions delete event ids after p.EventRetention, so a missing
// id proves nothing for an old event, and such an event is skipped. If an id contains no timestamp, the event's age is
// uncertain. That event is returned only if the region's total is also too low.
func (p pair) lackingEvents(ctx context.Context, rows []tables.Row) (lacking []tables.Row, err error) {
	has, err := rowsBySlot(ctx, p.to, tables.Events, rows)
	if err != nil {
		return nil, err
	}
	doubtful := map[tables.Row][]tables.Row{} // maps a counter's key to the events that may be missing
	for _, r := range rows {
		e, there := eventOf(r), has[tables.Events.Key(r)]
		switch _, isTotal := e.startingTotal(); {
		case there != nil && (!isTotal || *there == r || !p.fromHome()):
		case isTotal, max(time.Since(e.createdAt()), time.Since(e.applied)) < p.EventRetention/10*9:
			lacking = append(lacking, r)
		case e.createdAt().IsZero() && time.Since(e.applied) < p.EventRetention/2:
			doubtful[e.counter()] = append(doubtful[e.counter()], r)
		}
	}
	if len(doubtful) == 0 {
		return lacking, nil
	}
	totals, err1 := rowsBySlot(ctx, p.from, tables.Counters, slices.Collect(maps.Keys(doubtful)))
	lower, err2 := p.lowerTallies(ctx, tables.Map(slices.Collect(maps.Values(totals)), func(r *tables.Row) tables.Row { return *r }))
	for _, r := range lower {
		lacking = append(lacking, doubtful[tables.Counters.Key(r)]...)
	}
	return lacking, errors.Join(err1, err2)
}

func (p pair) copyEvents(ctx context.Context, rows []tables.Row) error {
	var adds []likes.Mutation
	for _, e := range tables.Map(rows, eventOf) {
		total, isTotal := e.startingTotal()
		if !isTotal {
			adds = append(adds, likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: e.Counter, Item: e.Item}, Event: e.id})
			continue
		}
		if _, err := p.to.All.SetStartingTotals(ctx, []store.StartingTotal{total}); err != nil {
			return err
		}
	}
	return logrecord.AppendTo(ctx, p.to.Log, p.to.Layout, adds, map[string]string{store.Mirrored: p.from.Region})
}
