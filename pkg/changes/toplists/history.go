package toplists

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// MaxDays is the number of days for which daily counts are kept, today included.
const MaxDays = 365

const dayMinutes = 24 * 60

// longDays holds the length of the windows that are sums of daily counts.
var longDays = map[Window]int64{Month: 30, Year: MaxDays}

// firstDay returns the day on which a long window begins. Days count from 1970, in UTC.
func (w Window) firstDay(today int64) int64 { return today - longDays[w] + 1 }

func midnight(day int64) time.Time { return time.Unix(day*dayMinutes*60, 0).UTC() }

// DayCount is the number of likes that were made on a day and have not been undone.
type DayCount struct {
	// Date is midnight in UTC.
	Date  time.Time
	Count int64
}

// History returns an item's counts or scores for the last 1 to [MaxDays] days, oldest first and ending with today. It
// does not check visibility. It waits for the lists like [Lists.Read].
func (l *Lists) History(ctx context.Context, key store.Key, days int) ([]DayCount, error) {
	if days < 1 || days > MaxDays {
		return nil, likes.Errorf(likes.ErrInvalid, "days: want 1 to %d", MaxDays)
	}
	if _, err := l.await(ctx, func(p progress) bool { return p.Day != 0 }); err != nil {
		return nil, err
	}
	first, weights := l.minute()/dayMinutes-int64(days)+1, l.Scores.parts(key.Counter)
	history, keys := make([]DayCount, days), make([]tables.Row, 0, days*len(weights))
	for i := range int64(days) {
		history[i].Date = midnight(first + i)
		for key.Counter = range weights {
			keys = append(keys, itemDay{key, first + i}.row(0))
		}
	}
	rows, err := l.Feed.Databases[0].Tables().Get(ctx, tables.TopDays, keys)
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		d, n := itemDayOf(r)
		history[d.day-first].Count += weights[d.Counter] * n
	}
	return history, nil
}

// itemDay is the key of a daily count.
type itemDay struct {
	store.Key
	day int64
}

func (b bucket) itemDay() itemDay { return itemDay{b.Key, b.minute / dayMinutes} }

// compare orders days like the table's key, so that a page of them shares its disk reads.
func (d itemDay) compare(other itemDay) int {
	return cmp.Or(d.Compare(other.Key), cmp.Compare(d.day, other.day))
}

func (d itemDay) row(n int64) tables.Row {
	return tables.Row{N: [9]int64{int64(d.Counter), int64(d.Item.Type), int64(d.Item.ID), d.day, n}}
}

func itemDayOf(r tables.Row) (itemDay, int64) {
	return itemDay{store.Key{Counter: likes.Counter(r.N[0]), Item: tables.TopDays.ItemOf(r)}, r.N[3]}, r.N[4]
}

func add(stored, n int64) int64   { return stored + n }
func raise(stored, n int64) int64 { return max(stored, n) }

// editDays passes to emit the writes that combine the stored daily counts with the given numbers, a page at a time.
func (w *worker) editDays(ctx context.Context, days map[itemDay]int64, combine func(stored, n int64) int64, emit func(context.Context, tables.Batch) error) error {
	for part := range slices.Chunk(slices.SortedFunc(maps.Keys(days), itemDay.compare), w.pageSize()) {
		rows, err := w.db.Tables().Get(ctx, tables.TopDays, tables.Map(part, func(d itemDay) tables.Row { return d.row(0) }))
		if err != nil {
			return err
		}
		stored, batch := map[itemDay]int64{}, tables.Batch{Table: tables.TopDays}
		for _, r := range rows {
			d, n := itemDayOf(r)
			stored[d] = n
		}
		for _, d := range part {
			switch n := combine(stored[d], days[d]); n {
			case stored[d]:
			case 0:
				batch.Delete = append(batch.Delete, d.row(0))
			default:
				batch.Put = append(batch.Put, d.row(n))
			}
		}
		if err := emit(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) save(ctx context.Context, b tables.Batch) error {
	if len(b.Put)+len(b.Delete) == 0 {
		return nil
	}
	return w.job.Save(ctx, outbox.Edit{Batches: []tables.Batch{b}})
}
