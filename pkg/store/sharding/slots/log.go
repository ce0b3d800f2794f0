package slots

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
	"likectl/pkg/store/logrecord"
)

// catchUp applies the moving slots' log records to the target database, up to the given offsets. It returns the
// number of records read.
func (m *Mover) catchUp(ctx context.Context, r *Record, to []int64) (total int64, err error) {
	for _, p := range r.parts() {
		if r.Offsets[p] >= to[p] {
			continue
		}
		n, err := m.readPart(ctx, r, p, to[p])
		total += n
		if gone := (*store.OutOfLogError)(nil); errors.As(err, &gone) {
			return total, fmt.Errorf("%w: %w", errGone, err)
		}
		if err != nil {
			return total, err
		}
	}
	r.Copied.Records += total
	return total, m.saveRecord(ctx, r)
}

// readPart applies one log partition to the target database, up to the given offset.
func (m *Mover) readPart(ctx context.Context, r *Record, partition int, to int64) (n int64, err error) {
	var reader store.LogReader
	err = try(ctx, func() (err error) {
		reader, err = m.Log.Read(ctx, partition, r.Offsets[partition])
		return err
	})
	if err != nil {
		return 0, err
	}
	defer func() { _ = reader.Close() }() // read-only, so a close error loses nothing

	batch := logBatch{to: m.Databases[r.Target]}
	for r.Offsets[partition] < to {
		var records []store.Record
		var end int64
		err := try(ctx, func() (err error) {
			records, end, err = reader.Next(ctx)
			return err
		})
		if err != nil {
			return n, err
		}

		next := r.Offsets[partition]
		for i := range records {
			if records[i].Offset >= to {
				next = to
				break
			}
			batch.take(r, &records[i])
			next = records[i].Offset + 1
			n++
		}
		if len(records) == 0 && end >= to { // the remaining offsets have no records
			next = to
		}

		if err := batch.apply(ctx); err != nil {
			return n, err
		}
		r.Offsets[partition] = next
	}
	return n, nil
}

// logBatch collects the mutations of a batch of records.
type logBatch struct {
	to        Database
	ops, adds []likes.Mutation
	folder    fold.Folder
	tally     fold.Tally
}

// take adds a log record to the batch if it belongs to a moving slot. It skips unreadable records, which the
// source's aggregator sends to the dead-letter topic.
func (a *logBatch) take(r *Record, rec *store.Record) {
	item, err := logrecord.ParseKey(rec.Key)
	if err != nil || !r.set.Has(item) {
		return
	}
	e, err := logrecord.Parse(rec.Value)
	if err != nil || e.Validate() != nil || e.Edge.Item != item {
		return
	}
	switch {
	case e.Op == likes.Add:
		a.adds = append(a.adds, e.Mutation)
	case e.Fixed != 0 && !r.striped():
		a.ops = append(a.ops, e.Mutation)
		r.watch.recordLogged(e.Edge)
	}
}

// apply writes the collected mutations to the target database. Edges keep their original timestamps.
func (a *logBatch) apply(ctx context.Context) error {
	writes := a.folder.Replay(a.ops)
	for len(writes) > 0 {
		n := min(len(writes), writeStep)
		if err := replay(ctx, a.to, writes[:n]); err != nil {
			return err
		}
		writes = writes[n:]
	}
	adds := a.tally.Fold(a.adds, time.Now())
	for len(adds) > 0 {
		n := min(len(adds), writeStep)
		out := make([]store.Added, n)
		if err := try(ctx, func() error { return a.to.Add(ctx, adds[:n], nil, out) }); err != nil {
			return err
		}
		adds = adds[n:]
	}
	a.ops, a.adds = a.ops[:0], a.adds[:0]
	return nil
}
