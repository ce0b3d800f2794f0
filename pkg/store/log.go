package store

import (
	"context"
	"fmt"
	"time"
)

// Record is one entry of a log.
type Record struct {
	// Offset is the record's position in its partition. [Log.Append] ignores it.
	Offset int64
	// Time is when the record was appended, to the millisecond. The appending instance sets it. The instance's own clock
	// may be fast, so it chooses a time that has certainly passed on the reference clock (see [Edges.Now]).
	Time time.Time
	// Key and Value must not be modified by the receiver.
	Key, Value []byte
	// Headers is nil, except in dead letters and [Mirrored] records.
	Headers map[string]string
}

// Mirrored is the name of a record header that keeps a record from being forwarded to other logs. It is set on records
// that were copied from another log, and on records meant only for this log. The time of such a record says nothing about
// the times of the records around it.
const Mirrored = "mirrored"

// Part holds the records that one Append adds to one partition.
type Part struct {
	Partition int
	// Records are appended in order. Either all of them are appended or none.
	Records []Record
	// First is the offset of the first record, and is set by Append. The other records have the offsets that follow.
	First int64
	// Err is ErrUnavailable if nothing was appended, or ErrUncertain if the
	// records may have been or may yet be appended.
	Err error
}

// Log is a durable, partitioned, append-only log. All readers see a partition's
// records in the same order. Records may be duplicated, because an append is
// retried if its response is lost.
//
// All methods are safe for concurrent use.
type Log interface {
	// Partitions returns the number of partitions, which is fixed while the log
	// is open.
	Partitions() int
	// Append writes to several distinct partitions, in one round trip per server,
	// and waits for all in-sync replicas. After ErrUncertain ([Part.Err]) the
	// records may still be in use, so the caller must not reuse their memory.
	Append(ctx context.Context, parts []Part)
	// Read opens a partition at an offset. It returns [*OutOfLogError] if the
	// offset is out of range.
	Read(ctx context.Context, partition int, from int64) (LogReader, error)
	// Bounds returns the range of retained offsets for each partition.
	Bounds(ctx context.Context) ([]LogBounds, error)
}

// LogBounds is the half-open range [First, End) of a partition's offsets.
type LogBounds struct{ First, End int64 }

// LogReader reads one partition in order. It is not safe for concurrent use.
type LogReader interface {
	// Next returns up to a few megabytes of records, and the partition's current
	// end offset. If no record arrives within half a second it returns none, so
	// that the caller learns that it has caught up. The records are valid until
	// the next call. Any error except [*OutOfLogError] may be retried.
	Next(ctx context.Context) (rs []Record, end int64, err error)
	Close() error
}

// PositionedReader is a [LogReader] of a log in which some offsets hold no record, such as those of transaction markers.
type PositionedReader interface {
	// Position returns the offset below which Next has returned every record.
	Position() int64
}

// OutOfLogError reports an offset outside a partition: either the records have
// expired or the log was truncated.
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
