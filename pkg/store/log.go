package store

import (
	"context"
	"fmt"
	"time"
)

// Record is one entry of a log.
type Record struct {
	// Offset is its place in its partition; [Log.Append] ignores it.
	Offset int64
	// Time is when it was appended, by the appender's clock, to the millisecond. An
	// instance gives it an instant that has surely passed, by the reference clock.
	Time time.Time
	// Key and Value are not changed by whoever is given them.
	Key, Value []byte
	// Headers are for dead letters and [Mirrored] records; nil on all others.
	Headers map[string]string
}

// Mirrored is the header of a record that was copied from another log, or must stay in this one.
// Such a record is never forwarded, and its time says nothing about the records around it.
const Mirrored = "mirrored"

// Part is what one Append adds to one partition.
type Part struct {
	Partition int
	// Records are appended in their order, all or none.
	Records []Record
	// First is set to the offset of the first record; the others follow it.
	First int64
	// Err is set instead: ErrUnavailable if surely nothing was appended,
	// ErrUncertain if it may be there, now or later.
	Err error
}

// Log is a durable queue in partitions that keeps what has been read. Within a
// partition records have one order for everybody. A record may be there twice,
// since an append whose answer was lost is repeated.
//
// All methods are safe for concurrent use.
type Log interface {
	// Partitions returns how many there are. It never changes while the log is open.
	Partitions() int
	// Append adds to several partitions at once, in one round trip per server, and
	// returns when every replica that is in step has them. Parts name no partition
	// twice. The memory of records that may be appended later ([Part.Err]) is not to be
	// used again.
	Append(ctx context.Context, parts []Part)
	// Read opens a partition at an offset. The error is [*OutOfLogError] if the log
	// does not reach there.
	Read(ctx context.Context, partition int, from int64) (LogReader, error)
	// Bounds returns, for each partition, the offset of the first record that is kept
	// and that of the next one that will be appended.
	Bounds(ctx context.Context) ([]LogBounds, error)
}

// LogBounds says which offsets of a partition there are: First to before End.
type LogBounds struct{ First, End int64 }

// LogReader reads one partition in order. It is for one goroutine.
type LogReader interface {
	// Next returns the records that follow those of the call before, as many as
	// there are and a few megabytes at most, and End as of then. It waits for a record
	// for half a second at most and then returns none: whoever reads wants to know that
	// there was nothing. The records are the caller's until the next call. After an error that
	// is not [*OutOfLogError] it may be called again.
	Next(ctx context.Context) (rs []Record, end int64, err error)
	Close() error
}

// OutOfLogError says that a partition has nothing at an offset: what was there has
// expired, or the log has lost its end.
type OutOfLogError struct {
	Partition int
	From      int64
	LogBounds
}

func (e *OutOfLogError) Error() string {
	if e.From < e.First {
		return fmt.Sprintf("partition %d of the log begins at offset %d: the %d records from %d on have expired unread", e.Partition, e.First, e.First-e.From, e.From)
	}
	return fmt.Sprintf("partition %d of the log ends at offset %d, before %d: the log has lost records that were in it", e.Partition, e.End, e.From)
}
