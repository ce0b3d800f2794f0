package changes

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// withTotals appends a like and its unlike, both without a user, for each count that a starting total or a repair has
// changed. The pair brings the new count to consumers, and cancels out in those that copy or sum edges.
func (f *Feed) withTotals(entries []outbox.Entry) []outbox.Entry {
	imported, undated := outbox.Counted(store.Add{Event: store.StartingEvent()}), outbox.LikedAt(likes.Undated())
	sets := map[likes.Counter]likes.Counter{}
	for set, tally := range f.StartingTotals {
		sets[tally] = set
	}
	hash, now := f.Hasher(), likes.ClockAt(time.Now(), 0)
	for i, e := range entries {
		set, cause := sets[e.Counter], likes.ByImport
		switch {
		case e.Repaired():
			set = e.Counter
		case set == 0:
			continue
		case e.User != imported.User:
			cause = likes.ByMerge
		}
		like := outbox.Entry{
			Edge:  likes.Edge{Counter: set, Item: e.Item, User: likes.UserID(hash(e))},
			Clock: now + likes.Clock(i), Before: outbox.NotLiked, After: undated, Cause: cause, Anonymous: true,
		}
		unlike := like
		unlike.Before, unlike.After = like.After, like.Before
		entries = append(entries, like, unlike)
	}
	return entries
}

// add puts entries into the first outbox. Their order must not matter, because they get an id below those of the writes.
func (f *Feed) add(ctx context.Context, kind outbox.Kind, entries ...outbox.Entry) error {
	var data []byte
	for _, e := range entries {
		data = e.Append(data)
	}
	_, err := f.Databases[0].EditRows(ctx, outbox.Edit{Put: []outbox.Row{{Table: tables.Outbox, ID: -rand.Int64(), Data: kind.Row(data)}}})
	return err
}

// totals is the state of totalsRow.
type totals struct {
	// Setting is the last known [Feed.StartingTotals].
	Setting map[likes.Counter]likes.Counter
	// Unreported holds pairs of a set counter, such as likes, and a tally that has begun or ceased to add to it.
	Unreported [][2]likes.Counter
}

// recordTotals gives a new feed its [totals].
func (f *Feed) recordTotals(ctx context.Context) error {
	j, err := LoadJob[totals](ctx, f, totalsRow)
	if err != nil || j.stored != nil {
		return err
	}
	j.State.Setting = f.StartingTotals
	if err := j.Save(ctx, outbox.Edit{}); !errors.Is(err, errTakenOver) {
		return err
	}
	return nil
}

// reportTotals adds an entry for each count that a change of [Feed.StartingTotals] has changed.
func (f *Feed) reportTotals(ctx context.Context) error {
	j, err := LoadJob[totals](ctx, f, totalsRow)
	if err != nil || j.stored == nil {
		return err
	}
	s := &j.State
	for _, setting := range []map[likes.Counter]likes.Counter{s.Setting, f.StartingTotals} {
		for set, tally := range setting {
			if s.Setting[set] != f.StartingTotals[set] {
				s.Unreported = append(s.Unreported, [2]likes.Counter{set, tally})
			}
		}
	}
	if s.Setting = f.StartingTotals; len(s.Unreported) == 0 {
		return nil
	}
	if err := j.Save(ctx, outbox.Edit{}); err != nil { // the setting may change again before all is reported
		return err
	}
	for _, pair := range s.Unreported {
		for _, db := range f.Databases {
			if err := f.reportItems(ctx, db.Tables(), pair[0], pair[1]); err != nil {
				return err
			}
		}
	}
	s.Unreported = nil
	return j.Save(ctx, outbox.Edit{})
}

// reportItems reports the count of a set counter for each item that has a tally.
func (f *Feed) reportItems(ctx context.Context, db tables.Reader, set, tally likes.Counter) error {
	for after := tables.CountRow(store.Counted{Key: store.Key{Counter: tally}}); ; {
		rows, err := db.Scan(ctx, tables.Counters, &after, tables.Page)
		rows = slices.DeleteFunc(rows, func(r tables.Row) bool { return tables.CountOf(r).Counter != tally })
		if err != nil || len(rows) == 0 {
			return err
		}
		after = rows[len(rows)-1]
		err = f.add(ctx, outbox.SQL, tables.Map(rows, func(r tables.Row) outbox.Entry {
			return outbox.Entry{Edge: likes.Edge{Counter: set, Item: tables.Counters.ItemOf(r)}, Before: outbox.NotLiked, After: outbox.NotLiked}
		})...)
		if err == nil { // wait, so that likes do not queue behind all items
			err = outbox.Drain(ctx, f.Databases[0], context.Context.Err)
		}
		if err != nil {
			return err
		}
	}
}
