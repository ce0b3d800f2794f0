package importer

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// MaxRun is the maximum of [Config.Run]. Sorting that many rows takes 64 MiB.
const MaxRun = 1 << 20

// run holds consecutive rows of the input, which are sorted before they are applied.
type run struct {
	rows  []row
	lines []int64 // the line number of each row, by its place
}

// row is a compact form of a mutation. It has no pointers, so the garbage collector need not scan the sort buffer.
type row struct {
	edge    likes.Edge
	clock   likes.Clock
	likedAt int64 // Unix microseconds
	place   int32 // index before sorting; keeps the rows of one edge in input order
	op      likes.Op
}

// rowBytes is the memory of a row and its line number.
const rowBytes = 64

// collect adds m to the sort buffer, and flushes the buffer if it is full.
func (i *Import) collect(ctx context.Context, m *likes.Mutation) error {
	if i.reader.config.Text.Users {
		m.Edge.User = likes.UserID(i.runNames.add(ids.Users, i.reader.texts[ids.Users]))
	}
	if i.reader.config.Text.Items {
		m.Edge.Item.ID = likes.ItemID(i.runNames.add(ids.Items, i.reader.texts[ids.Items]))
	}
	r := &i.run
	if r.rows == nil && !i.reader.config.Text.Any() {
		r.rows = make([]row, 0, i.config.Run) // the operating system allocates the pages only as they are used
		r.lines = make([]int64, 0, i.config.Run)
	}
	r.lines = append(r.lines, i.reader.Line())
	r.rows = append(r.rows, row{m.Edge, m.Fixed, m.LikedAt.UnixMicro(), int32(len(r.rows)), m.Op})
	if i.runIsFull(len(r.rows), len(r.rows)*rowBytes) {
		return i.flushRun(ctx)
	}
	return nil
}

// runIsFull reports whether a run must end, given the number and the memory of its rows.
func (i *Import) runIsFull(rows, bytes int) bool {
	tooLarge := i.reader.config.Text.Any() && bytes+i.runNames.bytes >= i.runBytes
	return tooLarge || rows == i.config.Run
}

// stripesFor returns the number of stripes with which a batch covers equally narrow ranges of two keys.
func stripesFor(rows, batch int) int { return max(1, int(math.Sqrt(float64(rows/batch)))) }

// flushRun sorts the buffered rows and distributes them to the lanes in batches, round-robin. If ctx ends, it drops
// the remaining rows.
//
// Sorting reduces the number of index pages that each transaction writes. Stores index edges both by item and by
// user. If the rows were sorted by one of these keys alone, each row would touch a different page of the other
// index. So flushRun splits the rows into ranges of user ids, called stripes here, and sorts each stripe by item.
// The batches in flight then cover a narrow range of both keys.
//
// Let n be the number of buffered rows divided by the number of rows in flight. With √n stripes, both ranges would
// be equally narrow. flushRun uses half as many, because an item's counter is written again for every stripe.
func (i *Import) flushRun(ctx context.Context) error {
	rows, size := i.run.rows, i.config.Batch
	if len(rows) == 0 {
		return nil
	}
	lines := i.run.lines
	i.run = run{rows[:0], lines[:0]}

	keys, err := i.storeRunNames(ctx)
	if err != nil {
		i.recordFailure(lines[0], err)
		return err
	}
	for n := range rows {
		i.replaceIndexes(&rows[n].edge.User, &rows[n].edge.Item.ID, keys)
	}

	slices.SortFunc(rows, func(a, b row) int { return cmp.Or(cmp.Compare(a.edge.User, b.edge.User), int(a.place-b.place)) })
	stripes := max(1, stripesFor(len(rows), size*len(i.lanes))/2)
	sentBatches, sentRows := 0, 0
	for stripe := range slices.Chunk(rows, (len(rows)+stripes-1)/stripes) {
		slices.SortFunc(stripe, func(a, b row) int { return cmp.Or(a.edge.Compare(b.edge), int(a.place-b.place)) })
		for part := range slices.Chunk(stripe, size) {
			if err := ctx.Err(); err != nil {
				first := slices.MinFunc(rows[sentRows:], func(a, b row) int { return int(a.place - b.place) })
				i.recordFailure(lines[first.place], err)
				return err
			}

			l := &i.lanes[sentBatches%len(i.lanes)]
			b := l.empty(size)
			for _, r := range part {
				b.replays = append(b.replays, likes.Mutation{Op: r.op, Edge: r.edge, Fixed: r.clock, LikedAt: time.UnixMicro(r.likedAt).UTC()})
				b.lines = append(b.lines, lines[r.place])
			}
			l.queue <- b
			sentBatches++
			sentRows += len(part)
		}
	}
	return nil
}
