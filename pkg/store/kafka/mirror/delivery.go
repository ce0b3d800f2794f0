package mirror

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// The first call of [Delivery.Left] searches firstSpan records of each partition, going backwards. Each
	// further call searches twice as many, up to maxSpan.
	firstSpan, maxSpan = 256, 64 << 10
	// maxDisorder bounds how far the timestamps in a partition can be out of order. It exceeds both the clock skew
	// between regions and the duration of the slowest append.
	maxDisorder = 10 * time.Minute
)

// Delivery checks whether all records that the Origin region accepted have been mirrored to another region's log.
//
// For each partition, Delivery finds the last record that the origin itself accepted, and looks for its copy in the
// target log. Mirroring keeps the order within a partition, so that copy proves that all earlier records have
// arrived. A retry or a spool can append a record twice, and the first copy proves nothing about the records between the
// two. Delivery therefore skips repeats in the source, and ignores copies with an earlier timestamp in the target.
//
// Comparing offsets would not work, because a record has a different offset in each region. Heartbeats would not
// work either, because they use another topic and can arrive before older records.
type Delivery struct {
	Origin   string
	From, To store.Log
	// Retention is the minimum time for which the target log keeps records.
	Retention time.Duration

	searches []search
}

// search is the state of a Delivery's search in one partition.
type search struct {
	done bool
	span int64
	// The source log is searched backwards for the last record that the origin itself accepted. The top field is the
	// lowest offset searched so far. The last field holds the record once it is found.
	top  int64
	last *store.Record
	// The offsets [low, high) of the target log are known not to hold the copy.
	low, high int64
}

// Left searches the next part of the logs. It returns 0 once all records that were accepted before the first call
// have arrived. Until then, it returns a positive number that shrinks as the search advances.
func (d *Delivery) Left(ctx context.Context) (left int64, err error) {
	from, err := d.From.Bounds(ctx)
	if err != nil {
		return 0, err
	}
	to, err := d.To.Bounds(ctx)
	if err != nil {
		return 0, err
	}
	if len(from) != len(to) {
		return 0, fmt.Errorf("the log of %s has %d partitions, and this region's has %d", d.Origin, len(from), len(to))
	}
	for p := len(d.searches); p < len(from); p++ {
		d.searches = append(d.searches, search{span: firstSpan, top: from[p].End, low: to[p].End, high: to[p].End})
	}
	var all errgroup.Group
	all.SetLimit(16)
	for p := range d.searches {
		all.Go(func() error { return d.advance(ctx, p, from[p], to[p]) })
	}
	err = all.Wait()
	for p, s := range d.searches {
		if !s.done {
			left += 1 + max(0, s.top-from[p].First) + max(0, s.low-to[p].First)
		}
	}
	return left, err
}

// advance searches the next span of partition p. After an error, the partition's search stays as it was.
func (d *Delivery) advance(ctx context.Context, p int, from, to store.LogBounds) error {
	s := d.searches[p]
	if !s.done && s.last == nil {
		if err := d.searchSource(ctx, p, &s, from); err != nil {
			return err
		}
	}
	if !s.done && s.last != nil {
		if err := d.searchTarget(ctx, p, &s, to); err != nil {
			return err
		}
	}

	s.span = min(2*s.span, maxSpan)
	d.searches[p] = s
	return nil
}

// searchSource looks in the next span of the source log for the last record that the origin accepted. If the whole log has
// none, the search is done.
func (d *Delivery) searchSource(ctx context.Context, p int, s *search, from store.LogBounds) error {
	start := max(from.First, s.top-s.span)
	seen := map[[sha256.Size]byte]bool{}
	err := Scan(ctx, d.From, p, start, s.top, func(r store.Record) error {
		if _, copied := r.Headers[store.Mirrored]; copied || time.Since(r.Time) >= d.Retention {
			return nil
		}
		if sum := sha256.Sum256(r.Value); !seen[sum] {
			seen[sum] = true
			s.last = &store.Record{Time: r.Time, Value: bytes.Clone(r.Value)}
		}
		return nil
	})
	if err != nil {
		return err
	}

	s.top = start
	s.done = s.last == nil && start == from.First
	return nil
}

// searchTarget looks for the copy of s.last in the next span of the target log, and among the records that are new there.
func (d *Delivery) searchTarget(ctx context.Context, p int, s *search, to store.LogBounds) error {
	start := max(to.First, s.low-s.span)
	for _, part := range [][2]int64{{start, s.low}, {max(to.First, s.high), to.End}} {
		err := Scan(ctx, d.To, p, part[0], part[1], func(r store.Record) error {
			by := r.Headers[store.Mirrored]
			if by == d.Origin && bytes.Equal(r.Value, s.last.Value) && !r.Time.Before(s.last.Time) {
				s.done = true
			}
			if (by == "" || by == d.Origin) && s.last.Time.Sub(r.Time) > maxDisorder && r.Offset < s.low {
				start = 0 // the copy cannot be before this record
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	s.top = 0
	s.low, s.high = start, to.End
	return nil
}

// Scan calls f for each record of a partition with an offset in [from, to). The range must not extend past the end
// of the partition.
func Scan(ctx context.Context, log store.Log, partition int, from, to int64, f func(store.Record) error) error {
	if from >= to {
		return nil
	}
	reader, err := log.Read(ctx, partition, from)
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }() // closing a reader loses nothing
	for from < to {
		records, end, err := reader.Next(ctx)
		if err == nil && len(records) == 0 && end < to { // a new leader can report an old end
			return likes.Errorf(likes.ErrUnavailable, "partition %d of the log ends at offset %d for now, before %d", partition, end, to)
		}
		if err != nil || len(records) == 0 { // an empty read means that only transaction markers are left
			return err
		}
		for _, r := range records {
			from = r.Offset + 1
			if r.Offset >= to {
				break
			}
			if err := f(r); err != nil {
				return err
			}
		}
	}
	return nil
}
