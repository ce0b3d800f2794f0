package mirror

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

// Forwarder does MirrorMaker's work for regions that run in one process.
type Forwarder struct {
	origin string
	from   store.Log
	to     []store.Log

	mu   sync.Mutex
	next []int64
}

// NewForwarder returns a forwarder for a region's log. To resume, pass an earlier result of [Forwarder.Offsets].
// With nil offsets, it starts at the beginning.
func NewForwarder(origin string, from store.Log, offsets []int64, to ...store.Log) *Forwarder {
	f := &Forwarder{origin: origin, from: from, to: to, next: make([]int64, from.Partitions())}
	copy(f.next, offsets)
	return f
}

// Offsets returns, for each partition, the offset of the next record to copy.
func (f *Forwarder) Offsets() []int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.next)
}

// Run copies until the context ends.
func (f *Forwarder) Run(ctx context.Context) {
	tail(ctx, f.from, f.Offsets(), func(partition int, rs []store.Record) {
		copies := Copies(f.origin, rs)
		for _, log := range f.to {
			for some := range slices.Chunk(copies, maxAppend) {
				for appendTo(ctx, log, partition, some) != nil {
					if retry.Sleep(ctx, againAfter) != nil {
						return
					}
				}
			}
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.next[partition] = rs[len(rs)-1].Offset + 1
	})
}

// Left returns how many records below the given end offsets are not copied yet.
func (f *Forwarder) Left(ends []store.LogBounds) (left int64) {
	for p, next := range f.Offsets() {
		left += max(0, ends[p].End-max(ends[p].First, next))
	}
	return left
}

// maxAppend is the maximum number of records per append. It keeps a batch far below a broker's size limit.
const maxAppend = 1000

// Copies returns the records as MirrorMaker would forward them.
func Copies(origin string, rs []store.Record) (copies []store.Record) {
	header := map[string]string{store.Mirrored: origin}
	for _, r := range rs {
		if _, mirrored := r.Headers[store.Mirrored]; !mirrored {
			copies = append(copies, store.Record{Time: r.Time, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value), Headers: header})
		}
	}
	return copies
}

func appendTo(ctx context.Context, log store.Log, partition int, rs []store.Record) error {
	parts := []store.Part{{Partition: partition, Records: rs}}
	log.Append(ctx, parts)
	return parts[0].Err
}
