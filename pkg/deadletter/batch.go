package deadletter

import (
	"context"
	"errors"

	"likectl/pkg/store"
)

// batch collects records for one append to several partitions.
type batch struct {
	parts []store.Part
	at    map[int]int // index of each partition's records
	bytes int
}

// maxBatchBytes stays below a broker's default limit of 1 MB per partition,
// since all records may go to one.
const maxBatchBytes = 256 << 10

// full reports whether the record does not fit in this batch.
func (b *batch) full(r *store.Record) bool { return b.bytes > 0 && b.bytes+size(r) > maxBatchBytes }

// size is about how many bytes a record takes in a log.
func size(r *store.Record) int {
	n := 64 + len(r.Key) + len(r.Value)
	for k, v := range r.Headers {
		n += 8 + len(k) + len(v)
	}
	return n
}

func (b *batch) add(partition int, r store.Record) {
	if b.at == nil {
		b.at = map[int]int{}
	}
	i, ok := b.at[partition]
	if !ok {
		i = len(b.parts)
		b.at[partition] = i
		b.parts = append(b.parts, store.Part{Partition: partition})
	}
	b.parts[i].Records = append(b.parts[i].Records, r)
	b.bytes += size(&r)
}

// append sends the batch and allocates a new one. Records must not be reused
// after an uncertain append.
func (b *batch) append(ctx context.Context, log store.Log) error {
	parts := b.parts
	*b = batch{}
	if len(parts) == 0 {
		return nil
	}
	log.Append(ctx, parts)
	var errs error
	for i := range parts {
		errs = errors.Join(errs, parts[i].Err)
	}
	return errs
}
