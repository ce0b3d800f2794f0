package importer

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/lanrat/extsort"

	"likectl/pkg/likes"
)

// sortChunk is the number of rows that are sorted in memory at once. A few such chunks exist at a time.
const sortChunk = 1 << 17

// edgeRow is a like or an unlike in a [Comparison].
type edgeRow struct {
	edge likes.Edge
	// origin is the item and the user of the edge that a merge has joined to this one. It is zero for the target's own rows.
	origin  likes.Edge
	clock   likes.Clock
	line    int64
	likedAt int64 // Unix microseconds
	liked   bool
	// newIDs has those text ids, by kind, that the store lacks. The edge has the keys that they would get.
	newIDs *[2]string
}

// compareRows orders rows by edge, and those of one edge so that the last one wins.
func compareRows(a, b edgeRow) int {
	if order := a.edge.Compare(b.edge); order != 0 {
		return order
	}
	return cmp.Or(a.origin.Compare(b.origin), cmp.Compare(a.clock, b.clock), cmp.Compare(a.line, b.line))
}

func encodeRow(r edgeRow) ([]byte, error) {
	var liked int64
	if r.liked {
		liked = 1
	}
	b := make([]byte, 0, 64)
	for _, n := range [...]int64{
		int64(r.edge.Counter), int64(r.edge.Item.Type), int64(r.edge.Item.ID), int64(r.edge.User),
		int64(r.origin.Item.Type), int64(r.origin.Item.ID), int64(r.origin.User),
		int64(r.clock), r.line, r.likedAt, liked,
	} {
		b = binary.AppendVarint(b, n)
	}
	if r.newIDs != nil {
		b = append(b, r.newIDs[0]+"\n"+r.newIDs[1]...) // no id has a line break
	}
	return b, nil
}

func decodeRow(b []byte) (r edgeRow, _ error) {
	next := func() int64 {
		n, size := binary.Varint(b)
		b = b[size:]
		return n
	}
	r.edge.Counter = likes.Counter(next())
	r.edge.Item.Type = likes.ItemType(next())
	r.edge.Item.ID = likes.ItemID(next())
	r.edge.User = likes.UserID(next())
	r.origin.Item.Type = likes.ItemType(next())
	r.origin.Item.ID = likes.ItemID(next())
	r.origin.User = likes.UserID(next())
	r.clock = likes.Clock(next())
	r.line = next()
	r.likedAt = next()
	r.liked = next() == 1

	if user, item, found := strings.Cut(string(b), "\n"); found {
		r.newIDs = &[2]string{user, item}
	}
	return r, nil
}

// sortedRows holds any number of rows in the order of [compareRows], in a temporary file if they are many.
type sortedRows struct {
	rows    <-chan edgeRow
	failure <-chan error
	cancel  context.CancelFunc
}

// sortRows sorts the rows that produce adds. The function add is safe for concurrent use, and fails once the sort has.
// The result must be closed, also after an error.
func sortRows(ctx context.Context, produce func(add func(edgeRow) error) error) (*sortedRows, error) {
	ctx, cancel := context.WithCancel(ctx)
	input := make(chan edgeRow, likes.MaxApply)
	config := &extsort.Config{ChunkSize: sortChunk, NumWorkers: 2, SortedChanBuffSize: likes.MaxApply, TempFilesDir: os.Getenv("TMPDIR")}
	sorter, rows, failure := extsort.Generic(input, decodeRow, encodeRow, compareRows, config)
	s := &sortedRows{rows, failure, cancel}

	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		sorter.Sort(ctx)
	}()
	err := produce(func(r edgeRow) error {
		select {
		case input <- r:
			return nil
		case <-stopped:
			return cmp.Or(s.err(), ctx.Err(), errSortStopped)
		}
	})
	if err != nil {
		cancel()
	}
	close(input)
	<-stopped
	return s, err
}

var errSortStopped = errors.New("the rows could not be sorted in a temporary file")

// take returns the next rows, up to a limit.
func (s *sortedRows) take(limit int) (rows []edgeRow) {
	for r := range s.rows {
		rows = append(rows, r)
		if len(rows) == limit {
			break
		}
	}
	return rows
}

// err returns the reason why the rows have ended early, if any.
func (s *sortedRows) err() error {
	if err := <-s.failure; err != nil {
		return fmt.Errorf("%w: %w; TMPDIR chooses its folder", errSortStopped, err)
	}
	return nil
}

// close releases the temporary file. It may be called on nil.
func (s *sortedRows) close() {
	if s == nil {
		return
	}
	s.cancel()
	for range s.rows {
		// wait for the merge to end
	}
}
