package bloomfilter

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

// scanPage is the number of edges that one query reads. flushPages is the number of pages that are buffered before they
// are written to the new filters. That buffer takes 16 MB.
const scanPage, flushPages = 5000, 200

// followEvery is how long a scan runs before it lets filters and drafts follow the log.
const followEvery = 5 * time.Second

// divisible is an edge store that can be scanned in ranges.
type divisible interface {
	Part(n, of int) store.Registers
}

// scanRanges does this process's part of scanning the edge store for a rebuild. It scans range n if the process leases
// partition n and a new filter still needs that range.
func (b *Builder) scanRanges(ctx context.Context, held func() []int) error {
	for _, ranges := range slices.Compact([]int{1, b.config().Layout.Partitions}) {
		for n := 0; n < ranges && len(b.plan.jobs) > 0; n++ {
			if !slices.Contains(held(), n) {
				continue
			}
			writers, err := b.writersFor(ctx, n, ranges)
			if err == nil && len(writers) > 0 {
				err = b.scan(ctx, n, ranges, writers, held)
			}
			if errors.Is(err, errChanged) {
				return nil // the next call of Builder.step finds the remaining work
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

// writersFor returns a writer for each filter under construction (draft) that lacks range n of the edges. It returns
// errChanged if any draft does not exist yet, so that a single later scan can fill all drafts.
func (b *Builder) writersFor(ctx context.Context, n, ranges int) (writers []*draftWriter, err error) {
	for i := range b.plan.jobs {
		j := b.plan.jobs[(n+i)%len(b.plan.jobs)] // each range begins with a different draft, to avoid conflicts
		if int(j.ranges) != ranges {
			continue
		}
		w := &draftWriter{job: j, array: b.draft(j), checkpointAt: uint32(j.length) + uint32(n)}
		if _, w.last, _, err = w.load(ctx); err != nil {
			return nil, err
		}
		if w.last.done == 0 {
			writers = append(writers, w)
		}
	}
	return writers, nil
}

// scan reads range n of the edge store, and passes each edge to the writers for its partition. If one writer fails, the
// other writers continue.
func (b *Builder) scan(ctx context.Context, n, ranges int, writers []*draftWriter, held func() []int) (failed error) {
	edges, layout := b.Registers, b.config().Layout
	if all, ok := edges.(divisible); ok && ranges > 1 {
		edges = all.Part(n, ranges)
	}
	byPartition := make([][]*draftWriter, layout.Partitions)
	for _, w := range writers {
		byPartition[w.partition] = append(byPartition[w.partition], w)
	}

	var cursor []byte
	for page, more := 1, true; more; page++ {
		var rows []store.SlotEdge
		from := cursor
		err := retry.Do(ctx, func() (err error) {
			rows, cursor, err = edges.Scan(ctx, from, scanPage)
			return err
		})
		if err != nil {
			return err
		}
		if time.Since(b.followed) >= followEvery {
			b.followLog(ctx, held())
		}

		for _, r := range rows {
			for _, w := range byPartition[layout.Partition(r.Edge)] {
				w.add(r.Edge)
			}
		}

		// Write to the drafts every flushPages pages, and after the last page.
		if cursor != nil && page%flushPages != 0 {
			continue
		}
		for _, w := range writers {
			w.flush(ctx, cursor == nil)
			if w.err != nil {
				failed = w.err
			}
		}
		more = cursor != nil && slices.ContainsFunc(writers, func(w *draftWriter) bool { return w.err == nil })
	}
	return failed
}
