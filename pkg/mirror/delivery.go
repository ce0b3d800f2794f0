package mirror

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/store"
)

const (
	// One call of [Delivery.Left] searches a partition backwards by firstSpan records, and each
	// further call by twice as many, up to maxSpan.
	firstSpan, maxSpan = 256, 64 << 10
	// maxDisorder exceeds the skew of the regions' clocks, and the longest append.
	maxDisorder = 10 * time.Minute
)

// Delivery tells when one region's log has every record that another region had accepted.
//
// Offsets differ between regions, and heartbeats overtake a backlog. But a flow keeps the order
// within a partition, so it is enough to find the copy of the last record that the origin
// itself accepted in each partition.
type Delivery struct {
	Origin   string
	From, To store.Log
	// Retention is the minimum time for which To keeps records.
	Retention time.Duration

	searches []search
}

// search is the progress in one partition.
type search struct {
	done bool
	span int64
	// While last is nil, no record at or after the offset top was accepted by the origin itself.
	top  int64
	last *store.Record
	// The copy is not within [low, high) of the target.
	low, high int64
}

// Left continues the search for the records accepted before its first call. It returns 0 once all
// have arrived, and otherwise a number that shrinks with the search.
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

func (d *Delivery) advance(ctx context.Context, p int, from, to store.LogBounds) error {
	s := d.searches[p]
	if !s.done && s.last == nil {
		start := max(from.First, s.top-s.span)
		err := Scan(ctx, d.From, p, start, s.top, func(r store.Record) error {
			if _, copied := r.Headers[store.Mirrored]; !copied && time.Since(r.Time) < d.Retention {
				s.last = &store.Record{Time: r.Time, Value: bytes.Clone(r.Value)}
			}
			return nil
		})
		if err != nil {
			return err
		}
		s.top, s.done = start, s.last == nil && start == from.First
	}
	if !s.done && s.last != nil {
		start := max(to.First, s.low-s.span)
		for _, part := range [][2]int64{{start, s.low}, {max(to.First, s.high), to.End}} {
			err := Scan(ctx, d.To, p, part[0], part[1], func(r store.Record) error {
				by := r.Headers[store.Mirrored]
				s.done = s.done || by == d.Origin && bytes.Equal(r.Value, s.last.Value)
				if (by == "" || by == d.Origin) && s.last.Time.Sub(r.Time) > maxDisorder && r.Offset < s.low {
					start = 0 // the copy cannot be before this record
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
		s.top, s.low, s.high = 0, start, to.End
	}
	s.span = min(2*s.span, maxSpan)
	d.searches[p] = s
	return nil
}

// Scan calls f with a partition's records from one offset up to another, which must not be beyond its end.
func Scan(ctx context.Context, log store.Log, partition int, from, to int64, f func(store.Record) error) error {
	if from >= to {
		return nil
	}
	reader, err := log.Read(ctx, partition, from)
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }() // it has only read
	for from < to {
		records, _, err := reader.Next(ctx)
		if err != nil || len(records) == 0 { // only transaction markers are left
			return err
		}
		for _, r := range records {
			if from = r.Offset + 1; r.Offset >= to {
				break
			}
			if err := f(r); err != nil {
				return err
			}
		}
	}
	return nil
}
