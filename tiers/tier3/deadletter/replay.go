package deadletter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
)

// Options configures a replay.
type Options struct {
	Filter
	// If DryRun is set, Replay reports its results but writes nothing.
	DryRun bool
	// Each, if not nil, is called for every selected letter. If the letter still
	// cannot be replayed, err is the reason. The function must not retain the letter.
	Each func(l *Letter, err error)
	// Stripes is the number of stripes in the main log; see [shard.Layout].
	Stripes int
}

// Report summarizes a replay.
type Report struct {
	// Replayed is the number of letters that were appended to the main log, or would have
	// been in a dry run. Refused is the number of letters that still cannot be replayed.
	Replayed, Refused int64
}

// Replay sends dead letters back to the main log if they can now be parsed, and marks
// them as replayed. The operations keep their original timestamps, so replaying them
// twice is harmless. A record that the database rejects again is dead-lettered again.
//
// After an error, the report includes only the letters that were marked as replayed
// or refused so far. Call Replay again to retry the rest.
func Replay(ctx context.Context, dead, log store.Log, o Options) (Report, error) {
	r := replay{dead: dead, log: log, o: o, refused: map[int]error{}}
	err := forEachPending(ctx, dead, func(l *Letter, f fingerprint) error {
		if !o.matches(l) {
			return nil
		}
		item, reason := Readable(l)
		if reason != nil {
			r.done.Refused++
			r.notify(l, reason)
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

// Readable checks that a letter can be replayed, and returns the item that the
// letter refers to. Otherwise it returns the reason as an error.
//
// The item is taken from the event in the letter's value. A malformed key or a
// wrong partition is not an error, because Replay corrects both. A valid key for a
// different item is an error, because it is unclear which item was meant.
func Readable(l *Letter) (likes.Item, error) {
	if l.Cut > 0 {
		return likes.Item{}, likes.Errorf(likes.ErrInvalid, "it is longer than any event, and its last %d bytes are not here", l.Cut)
	}
	e, err := logrecord.Parse(l.Value)
	if err != nil {
		return likes.Item{}, err
	}
	if item, err := logrecord.ParseKey(l.Key); err == nil && item != e.Edge.Item {
		return likes.Item{}, likes.Errorf(likes.ErrInvalid, "the key names item %d:%d and the event item %d:%d", item.Type, item.ID, e.Edge.Item.Type, e.Edge.Item.ID)
	}
	return e.Edge.Item, nil
}

// replay is the state of one call to Replay, which appends letters in batches.
type replay struct {
	dead, log store.Log
	o         Options
	done      Report
	held      []heldLetter
	bytes     int
	// refused holds the error for each partition of the main log where an append
	// failed. Letters for these partitions are left for the next call to Replay.
	refused map[int]error
}

// heldLetter is a letter that is buffered until the next flush.
type heldLetter struct {
	Letter
	fingerprint fingerprint
	partition   int // destination partition in the main log
	record      store.Record
}

func (r *replay) notify(l *Letter, err error) {
	if r.o.Each != nil {
		r.o.Each(l, err)
	}
}

// take adds a letter to the current batch.
func (r *replay) take(ctx context.Context, l *Letter, f fingerprint, item likes.Item) error {
	if r.o.DryRun {
		r.done.Replayed++
		r.notify(l, nil)
		return nil
	}
	e, err := logrecord.Parse(l.Value)
	if err != nil {
		return err
	}
	h := heldLetter{Letter: l.clone(), fingerprint: f, partition: shard.Layout{Partitions: r.log.Partitions(), Stripes: r.o.Stripes}.Partition(e.Edge)}
	if _, refused := r.refused[h.partition]; refused {
		return nil
	}
	h.record = store.Record{Time: time.Now(), Key: logrecord.AppendKey(nil, item), Value: h.Value}
	if r.bytes+size(&h.record) > maxBatchBytes {
		if err := r.flush(ctx); err != nil {
			return err
		}
	}
	r.bytes += size(&h.record)
	r.held = append(r.held, h)
	return nil
}

// flush appends the buffered letters to the main log. It then marks each appended letter as replayed in the dead-letter
// log. If a partition of the main log fails, its error is saved in r.refused and the other partitions proceed. flush
// itself fails only if the context ends or the letters cannot be marked.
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
		r.notify(l, nil)
	}
	return nil
}
