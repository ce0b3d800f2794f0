package ingest

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"likectl/pkg/likes"
)

// MaxRun is the greatest [Config.Run]. Such a run takes 56 MiB.
const MaxRun = 1 << 20

// run is a stretch of the input that is sorted before it is applied.
type run struct {
	rows []row
	line int64 // of the row that was read first
}

// row is a replay without pointers, so that the garbage collector does not scan a run.
type row struct {
	edge    likes.Edge
	clock   likes.Clock
	likedAt int64 // Unix microseconds
	place   int32 // in the run as it was read; keeps the rows of an edge in order
	op      likes.Op
}

// collect adds the replay that was read last to the run, and flushes the run if it is full.
func (i *Import) collect(ctx context.Context, m *likes.Mutation) {
	r := &i.run
	if r.rows == nil {
		r.rows = make([]row, 0, i.config.Run) // memory is paged in only as it fills
	}
	if len(r.rows) == 0 {
		r.line = i.reader.Line()
	}
	r.rows = append(r.rows, row{m.Edge, m.Fixed, m.LikedAt.UnixMicro(), int32(len(r.rows)), m.Op})
	if len(r.rows) == i.config.Run {
		i.flushRun(ctx)
	}
}

// flushRun sorts the run and gives its batches to the lanes in turn. If the context
// ends, it drops the rest and the whole run counts as not applied.
//
// Stores index edges by item and by user, and a transaction writes every page that it
// touches. Sorting by either key alone leaves a page per row in the other index. So the
// run is cut into stripes of users, and each stripe is sorted by item: the batches in
// flight then cover a narrow range of both keys. For a run of n times as many rows as
// are in flight, √n stripes would make both ranges equally narrow. Half as many are used,
// because every stripe writes the items' counters again.
func (i *Import) flushRun(ctx context.Context) {
	rows, size := i.run.rows, i.config.Batch
	if len(rows) == 0 {
		return
	}
	i.run.rows = rows[:0]
	slices.SortFunc(rows, func(a, b row) int { return cmp.Or(cmp.Compare(a.edge.User, b.edge.User), int(a.place-b.place)) })
	stripes := max(1, int(math.Sqrt(float64(len(rows)/(size*len(i.lanes)))))/2)
	turn := 0
	for stripe := range slices.Chunk(rows, (len(rows)+stripes-1)/stripes) {
		slices.SortFunc(stripe, func(a, b row) int { return cmp.Or(a.edge.Compare(b.edge), int(a.place-b.place)) })
		for part := range slices.Chunk(stripe, size) {
			l := &i.lanes[turn%len(i.lanes)]
			b := l.empty(size, i.run.line)
			if err := ctx.Err(); err != nil {
				i.lose(b, err)
				return
			}
			for _, r := range part {
				b.replays = append(b.replays, likes.Mutation{Op: r.op, Edge: r.edge, Fixed: r.clock, LikedAt: time.UnixMicro(r.likedAt).UTC()})
			}
			l.queue <- b
			turn++
		}
	}
}
