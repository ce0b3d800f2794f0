package changes

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// head is the state of the sequencer, the job that moves entries from the outboxes to the feed.
type head struct {
	// Start is where the feed began again after a rollback, or zero. Earlier pages are no longer served, except those in Kept.
	Start Cursor
	End   Cursor
	// Kept has the spans just before Start, oldest first; see doubt.go.
	Kept []span `json:",omitempty"`
	// GapAt is when the last gap was reported.
	GapAt time.Time `json:",omitzero"`
	// LastErased is the end position of the latest page that contains an entry written by a user erasure.
	LastErased int64
	// LastOrphan is a position after which no entry is known whose edge was deleted by hand.
	LastOrphan int64 `json:",omitempty"`
	Sources    []source
}

// source is the state of one database's outbox.
type source struct {
	// Taken holds the id ranges of outbox rows that were copied to the feed, but may not have been deleted yet.
	Taken [][2]int64
	// Batches is a copy of the counter that [Feed.countBatch] keeps in the database.
	Batches int64
	handover
}

// outboxRows is the maximum number of rows moved from an outbox to the feed at once. The rows must come from one
// snapshot. Otherwise two writes to one edge could be read in the wrong order.
const outboxRows = 500

// head returns the saved state of the job that appends to the feed. It creates the feed if there is none.
func (f *Feed) head(ctx context.Context) (head, error) {
	for {
		seen := f.seen.Load()
		j, err := LoadJob[head](ctx, f, sequencerJob)
		if err == nil {
			err = begin(ctx, j)
		}
		if err == nil {
			err = f.checkEnd(ctx, j, seen)
		}
		if err == nil {
			f.seen.CompareAndSwap(seen, new(j.State.End))
		}
		if !errors.Is(err, errTakenOver) {
			return j.State, err
		}
	}
}

func begin(ctx context.Context, j *Job[head]) error {
	if j.State.End.Feed != 0 {
		return nil
	}
	gap, err := j.feed.Databases[0].Tables().Note(ctx, gapNote)
	if err != nil {
		return err
	}
	j.State.End.Feed = newFeedID(gap != "")
	return j.Save(ctx, outbox.Edit{})
}

// newFeedID returns an odd id for a store's first feed, and an even id for a feed that follows a gap.
func newFeedID(afterGap bool) int64 {
	if afterGap {
		return rand.Int64()&^1 | 2
	}
	return rand.Int64() | 1
}

// salt is mixed into the ids of changes. A write that was lost in a gap may be made again, and consumers must not take
// it for a duplicate. First feeds have no salt, so that all regions give a change the same id.
func (c Cursor) salt() int64 {
	if c.Feed%2 == 0 {
		return c.Feed
	}
	return 0
}

// readOutbox returns the first rows of database n's outbox.
func (f *Feed) readOutbox(ctx context.Context, n int) ([]outbox.Row, error) {
	db, ok := f.Databases[n].(outbox.Follower)
	if !ok {
		return f.Databases[n].ReadRows(ctx, outbox.All(tables.Outbox), outboxRows)
	}
	stored, _ := f.outboxes.LoadAndDelete(n) // a reader is for one goroutine at a time
	read, ok := stored.(outbox.Reader)
	if !ok {
		read = db.FollowOutbox()
	}
	defer f.outboxes.Store(n, read)
	return read(ctx, outboxRows)
}

func (f *Feed) sequence(ctx context.Context, j *Job[head]) error {
	f.outboxes.Clear() // a migration may have copied rows with low ids meanwhile
	err := errors.Join(f.Record(ctx), f.catchUp(ctx, j))
	for err == nil {
		j.Behind(time.Now())
		j.Succeeded(ctx)
		if err = retry.Sleep(ctx, pollEvery); err == nil {
			err = f.catchUp(ctx, j)
		}
	}
	return err
}

func (f *Feed) catchUp(ctx context.Context, j *Job[head]) error {
	for {
		if more, err := f.sequenceAll(ctx, j); !more {
			return err
		}
	}
}

// sequenceAll takes rows from each outbox. A database that is down does not hold up the others.
func (f *Feed) sequenceAll(ctx context.Context, j *Job[head]) (more bool, down error) {
	if err := begin(ctx, j); err != nil {
		return false, err
	}
	for n, db := range f.Databases {
		if n == len(j.State.Sources) {
			j.State.Sources = append(j.State.Sources, source{handover: handover{Registers: f.Registers()}})
		}
		s := &j.State.Sources[n]
		if len(s.Taken) > 0 {
			if _, err := db.EditRows(ctx, outbox.Edit{Delete: s.takenRows()}); err != nil {
				down = err
				continue
			}
		}
		rows, err := f.readOutbox(ctx, n)
		if err == nil && n > 0 && len(rows) > 0 {
			err = f.countBatch(ctx, j, n)
		}
		if err != nil {
			down = err
			continue
		}
		if len(rows)+len(s.Taken) > 0 {
			if err := f.move(ctx, j, n, rows); err != nil {
				return false, err
			}
		}
		more = more || len(rows) == outboxRows
	}
	if more {
		return true, nil
	}
	return false, down
}

// move appends the entries of a database's outbox rows to the feed.
func (f *Feed) move(ctx context.Context, j *Job[head], n int, rows []outbox.Row) error {
	h := &j.State
	s := &h.Sources[n]
	var edit outbox.Edit
	entries, byHand, err := s.admit(ctx, f, n, rows, &edit)
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e outbox.Entry) bool { return e.Before == e.After && !e.Erased() && !e.Repaired() })

	for part := range slices.Chunk(f.withTotals(entries), pageSize) {
		h.End.Position += int64(len(part))
		h.End.Stamp = nextStamp(h.End.Stamp)
		edit.Put = append(edit.Put, page{h.End.Position, h.End.Stamp, part}.row())
		if slices.ContainsFunc(part, outbox.Entry.Erased) {
			h.LastErased = h.End.Position
		}
	}
	if byHand || slices.ContainsFunc(entries, outbox.Entry.Repaired) { // without a trigger, only a repair shows a deletion
		h.LastOrphan = h.End.Position
	}

	// The first database's rows are deleted in the transaction that saves the pages. The others' are deleted in the next pass.
	s.Taken = idRanges(rows)
	if n == 0 {
		edit.Delete = append(edit.Delete, s.takenRows()...)
		s.Taken = nil
	}
	return j.Save(ctx, edit)
}

// idRanges returns the first and last id of each run of consecutive ids.
func idRanges(rows []outbox.Row) (ranges [][2]int64) {
	for _, r := range rows {
		if last := len(ranges) - 1; last >= 0 && ranges[last][1]+1 == r.ID {
			ranges[last][1] = r.ID
		} else {
			ranges = append(ranges, [2]int64{r.ID, r.ID})
		}
	}
	return ranges
}

func (s *source) takenRows() []outbox.Range {
	return tables.Map(s.Taken, func(ids [2]int64) outbox.Range { return outbox.Range{Table: tables.Outbox, From: ids[0], To: ids[1]} })
}
