package deadletter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"likectl/pkg/event"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
)

// Options say what a replay does.
type Options struct {
	Filter
	// DryRun appends nothing.
	DryRun bool
	// Each is called for every letter that is chosen: without an error it is in the log
	// again, or would be; an error is why it still cannot be. The letter is Each's until it
	// returns. nil is none.
	Each func(l *Letter, err error)
	// Stripes are those of the log, as in [shard.Layout].
	Stripes int
}

// Report says what a replay did.
type Report struct {
	// Replayed are in the log again, or would be, and Refused still cannot be.
	Replayed, Refused int64
}

// Replay appends letters that can be read now to the log they are for, and marks them as
// replayed. Their operations have the clocks that they had, so a letter that is replayed twice
// changes nothing more. What the database had refused and refuses again is set aside again.
//
// After an error some are replayed: the report says how many are marked. Those whose append
// or mark is uncertain are replayed by the next replay, again perhaps.
func Replay(ctx context.Context, dead, log store.Log, o Options) (Report, error) {
	r := replay{dead: dead, log: log, o: o, refused: map[int]error{}}
	err := waiting(ctx, dead, func(l *Letter, f fingerprint) error {
		if !o.chooses(l) {
			return nil
		}
		item, reason := Readable(l)
		if reason != nil {
			r.done.Refused++
			r.tell(l, reason)
			return nil
		}
		return r.take(ctx, l, f, item)
	})
	if err == nil {
		err = r.flush(ctx)
	}
	for _, partition := range slices.Sorted(maps.Keys(r.refused)) {
		err = errors.Join(err, r.refused[partition])
	}
	if err != nil {
		return r.done, fmt.Errorf("replay dead letters: %w", err)
	}
	return r.done, nil
}

// Readable returns the item of a letter that can be replayed, or why it cannot be.
//
// The event alone says which item it is about. A key that says nothing, and a partition that
// was not the item's, are made right; a key that names another item is not, since nobody
// knows which of the two is meant.
func Readable(l *Letter) (likes.Item, error) {
	if l.Cut > 0 {
		return likes.Item{}, likes.Errorf(likes.ErrInvalid, "it is longer than any event, and its last %d bytes are not here", l.Cut)
	}
	e, err := event.Parse(l.Value)
	if err != nil {
		return likes.Item{}, err
	}
	if item, err := event.ParseKey(l.Key); err == nil && item != e.Edge.Item {
		return likes.Item{}, likes.Errorf(likes.ErrInvalid, "the key names item %d:%d and the event item %d:%d", item.Type, item.ID, e.Edge.Item.Type, e.Edge.Item.ID)
	}
	return e.Edge.Item, nil
}

// replay appends letters by and by.
type replay struct {
	dead, log store.Log
	o         Options
	done      Report
	held      []heldLetter
	bytes     int
	// refused is why a partition takes nothing: what is for it waits for the next replay.
	refused map[int]error
}

// heldLetter waits for its batch.
type heldLetter struct {
	Letter
	fingerprint fingerprint
	partition   int // in the log it is for
	record      store.Record
}

func (r *replay) tell(l *Letter, err error) {
	if r.o.Each != nil {
		r.o.Each(l, err)
	}
}

// take replays a letter with others.
func (r *replay) take(ctx context.Context, l *Letter, f fingerprint, item likes.Item) error {
	if r.o.DryRun {
		r.done.Replayed++
		r.tell(l, nil)
		return nil
	}
	e, err := event.Parse(l.Value)
	if err != nil {
		return err
	}
	h := heldLetter{Letter: l.clone(), fingerprint: f, partition: shard.Layout{Partitions: r.log.Partitions(), Stripes: r.o.Stripes}.Partition(e.Edge)}
	if _, refused := r.refused[h.partition]; refused {
		return nil
	}
	h.record = store.Record{Time: time.Now(), Key: event.AppendKey(nil, item), Value: h.Value}
	if r.bytes+size(&h.record) > maxBatchBytes {
		if err := r.flush(ctx); err != nil {
			return err
		}
	}
	r.bytes += size(&h.record)
	r.held = append(r.held, h)
	return nil
}

// flush appends what is held, and marks what surely is in the log then. An error is that of
// the marks; partitions that take nothing do not keep the others waiting.
func (r *replay) flush(ctx context.Context) error {
	var events, marks batch
	for i := range r.held {
		events.add(r.held[i].partition, r.held[i].record)
	}
	parts, at := events.parts, events.at
	if err := events.append(ctx, r.log); err != nil && ctx.Err() != nil {
		return err
	}
	var back []*Letter
	for i := range r.held {
		if h := &r.held[i]; parts[at[h.partition]].Err == nil {
			marks.add(h.Place.Partition, h.fingerprint.mark(time.Now()))
			back = append(back, &h.Letter)
		} else {
			r.refused[h.partition] = parts[at[h.partition]].Err
		}
	}
	r.held, r.bytes = nil, 0
	if err := marks.append(ctx, r.dead); err != nil {
		return fmt.Errorf("%d are in the log again but not marked, so the next replay repeats them: %w", len(back), err)
	}
	for _, l := range back {
		r.done.Replayed++
		r.tell(l, nil)
	}
	return nil
}
