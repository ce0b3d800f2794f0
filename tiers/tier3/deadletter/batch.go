package deadletter

import (
	"context"
	"errors"

	"likectl/pkg/store"
)

// batch collects records for several partitions, so that they can be appended in one call.
type batch struct {
	parts []store.Part
	at    map[int]int // maps a partition number to its index in parts
	bytes int
}

// maxBatchBytes is the maximum size of a batch. It is below Kafka's default limit of 1 MB for one append to a
// partition, because all records of a batch may go to the same partition.
const maxBatchBytes = 256 << 10

// full reports whether the record does not fit in this batch.
func (b *batch) full(r *store.Record) bool { return b.bytes > 0 && b.bytes+size(r) > maxBatchBytes }

// size estimates how many bytes a record occupies in the log.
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

// append writes the batch to the log and empties the batch. It does not reuse the memory,
// because the log may still be using the records after an append with an uncertain outcome.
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
