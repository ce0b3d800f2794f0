package storetest

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// MemoryLog is an in-memory [store.Log] with fault injection. It enforces the interface strictly: it overwrites
// returned records on the reader's next call, to catch callers that keep them.
type MemoryLog struct {
	mu      sync.Mutex
	parts   []memoryPart
	grown   chan struct{} // closed and replaced by every append
	onWrite func(store.Part) LogFault
	onRead  func(partition int) error
}

type memoryPart struct {
	first int64
	rs    []store.Record
}

func (p *memoryPart) bounds() store.LogBounds {
	return store.LogBounds{First: p.first, End: p.first + int64(len(p.rs))}
}

var _ store.Log = (*MemoryLog)(nil)

// LogFault is a fault injected into one part of an append. The zero value is no fault.
type LogFault struct {
	// Before fails the append without writing. After fails it after writing.
	Before, After error
}

// NewMemoryLog returns an empty log.
func NewMemoryLog(partitions int) *MemoryLog {
	return &MemoryLog{parts: make([]memoryPart, partitions), grown: make(chan struct{})}
}

// OnAppend sets a function that chooses each part's fault, or clears it with nil. Calls are serialized, and must not
// use the log.
func (l *MemoryLog) OnAppend(fn func(store.Part) LogFault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onWrite = fn
}

// OnRead sets a function that injects read errors by partition, or clears it with nil. [MemoryLog.Bounds] passes -1.
func (l *MemoryLog) OnRead(fn func(partition int) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onRead = fn
}

// Expire deletes the records before an offset.
func (l *MemoryLog) Expire(_ context.Context, partition int, before int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.parts[partition]
	if b := p.bounds(); before < b.First || before > b.End {
		return likes.Errorf(likes.ErrInvalid, "expire partition %d before offset %d: it has %d to before %d", partition, before, b.First, b.End)
	}
	p.rs = p.rs[before-p.first:]
	p.first = before
	return nil
}

// Lose truncates a partition at an offset, as after losing its replicas. New records reuse the lost offsets.
func (l *MemoryLog) Lose(partition int, from int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.parts[partition]
	p.rs = slices.Clip(p.rs[:min(max(from-p.first, 0), int64(len(p.rs)))])
}

// Records returns copies of what a partition holds.
func (l *MemoryLog) Records(partition int) []store.Record {
	l.mu.Lock()
	defer l.mu.Unlock()
	return copyRecords(l.parts[partition].rs)
}

// Partitions implements [store.Log].
func (l *MemoryLog) Partitions() int { return len(l.parts) }

// Append implements [store.Log].
func (l *MemoryLog) Append(ctx context.Context, parts []store.Part) {
	l.mu.Lock()
	defer l.mu.Unlock()
	named := make(map[int]bool, len(parts))
	for i := range parts {
		part := &parts[i]
		if named[part.Partition] {
			panic("storetest: one append names a partition twice")
		}
		named[part.Partition] = true
		if part.Err = nil; len(part.Records) > 0 {
			l.append(ctx, part)
		}
	}
	close(l.grown)
	l.grown = make(chan struct{})
}

func (l *MemoryLog) append(ctx context.Context, part *store.Part) {
	var fault LogFault
	switch {
	case part.Partition < 0 || part.Partition >= len(l.parts):
		fault.Before = likes.Errorf(likes.ErrInvalid, "append to partition %d of a log of %d", part.Partition, len(l.parts))
	case ctx.Err() != nil:
		fault.Before = likes.Errorf(likes.ErrUnavailable, "append to partition %d, nothing was appended: %w", part.Partition, ctx.Err())
	case l.onWrite != nil:
		fault = l.onWrite(*part)
	}
	if fault.Before != nil {
		part.Err = fault.Before
		return
	}
	p := &l.parts[part.Partition]
	first := p.bounds().End
	p.rs = append(p.rs, copyRecords(part.Records)...)
	for i := range part.Records {
		r := &p.rs[first-p.first+int64(i)]
		r.Offset, r.Time = first+int64(i), r.Time.UTC().Truncate(time.Millisecond)
	}
	if part.Err = fault.After; part.Err == nil {
		part.First = first
	}
}

func copyRecords(rs []store.Record) []store.Record {
	out := slices.Clone(rs)
	for i := range out {
		r := &out[i]
		r.Key, r.Value = append([]byte{}, r.Key...), append([]byte{}, r.Value...)
		if len(r.Headers) == 0 {
			r.Headers = nil
		}
		r.Headers = maps.Clone(r.Headers)
	}
	return out
}

// Bounds implements [store.Log].
func (l *MemoryLog) Bounds(ctx context.Context) ([]store.LogBounds, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.look(ctx, -1); err != nil {
		return nil, err
	}
	all := make([]store.LogBounds, len(l.parts))
	for i := range all {
		all[i] = l.parts[i].bounds()
	}
	return all, nil
}

// look returns the injected read error for a partition. The caller holds the lock.
func (l *MemoryLog) look(ctx context.Context, partition int) error {
	if l.onRead != nil {
		if err := l.onRead(partition); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return likes.Errorf(likes.ErrUnavailable, "read the log: %w", err)
	}
	return nil
}

// Read implements [store.Log].
func (l *MemoryLog) Read(ctx context.Context, partition int, from int64) (store.LogReader, error) {
	if partition < 0 || partition >= len(l.parts) || from < 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "read partition %d of a log of %d from offset %d", partition, len(l.parts), from)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &memoryReader{log: l, partition: partition, next: from}
	if err := l.look(ctx, partition); err != nil {
		return nil, err
	}
	if err := r.within(); err != nil {
		return nil, err
	}
	return r, nil
}

type memoryReader struct {
	log       *MemoryLog
	partition int
	next      int64
	given     []store.Record
}

// within returns an OutOfLogError if the next offset is outside the log.
func (r *memoryReader) within() error {
	if b := r.log.parts[r.partition].bounds(); r.next < b.First || r.next > b.End {
		return &store.OutOfLogError{Partition: r.partition, From: r.next, LogBounds: b}
	}
	return nil
}

const (
	// memoryWait is how long a reader waits for a record: less than the interface allows, so that idle tests are
	// quick.
	memoryWait = 100 * time.Millisecond
	// memoryFetch limits the bytes per read, unless a single record is larger.
	memoryFetch = 1 << 20
)

// Next implements [store.LogReader].
func (r *memoryReader) Next(ctx context.Context) ([]store.Record, int64, error) {
	r.spoil()
	idle := time.NewTimer(memoryWait)
	defer idle.Stop()
	for waited := false; ; {
		rs, end, grown, err := r.take(ctx)
		if err != nil || len(rs) > 0 || waited {
			return rs, end, err
		}
		select {
		case <-grown:
		case <-ctx.Done(): // take returns the error
		case <-idle.C:
			waited = true
		}
	}
}

// take returns the available records, or a channel that closes when more arrive.
func (r *memoryReader) take(ctx context.Context) (rs []store.Record, end int64, grown <-chan struct{}, err error) {
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.look(ctx, r.partition); err != nil {
		return nil, 0, nil, err
	}
	if err := r.within(); err != nil {
		return nil, 0, nil, err
	}
	p := &l.parts[r.partition]
	from := p.rs[r.next-p.first:]
	n, size := 0, 0
	for n < len(from) && (n == 0 || size < memoryFetch) {
		size += len(from[n].Key) + len(from[n].Value)
		n++
	}
	r.given = copyRecords(from[:n])
	r.next += int64(n)
	return r.given, p.bounds().End, l.grown, nil
}

// spoil overwrites the records returned earlier, which are no longer valid.
func (r *memoryReader) spoil() {
	for i := range r.given {
		for _, b := range [...][]byte{r.given[i].Key, r.given[i].Value} {
			copy(b, make([]byte, len(b)))
		}
		r.given[i] = store.Record{Offset: -1}
	}
	r.given = nil
}

// Close implements [store.LogReader].
func (r *memoryReader) Close() error {
	r.spoil()
	return nil
}
