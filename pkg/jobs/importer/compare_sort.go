package importer

import (
	"cmp"
	"context"
	"errors"

	"github.com/lanrat/extsort"

	"likectl/pkg/likes"
)

// sortChunk is the number of rows that are sorted in memory at once. A few such chunks exist at a time.
const sortChunk = 1 << 16

// sortedRows holds any number of rows in the order of [compareRows], in a temporary file if they are many.
type sortedRows struct {
	rows    <-chan edgeRow
	failure <-chan error
	cancel  context.CancelFunc
	// ahead is the first row of the next edge, once it has been received.
	ahead    edgeRow
	hasAhead bool
}

// sortRows sorts the rows that produce adds. The function add is safe for concurrent use, and fails once the sort has.
// The result must be closed, also after an error.
func sortRows(ctx context.Context, produce func(add func(edgeRow) error) error) (*sortedRows, error) {
	ctx, cancel := context.WithCancel(ctx)
	input := make(chan edgeRow, likes.MaxApply)
	config := &extsort.Config{ChunkSize: sortChunk, NumWorkers: 2, SortedChanBuffSize: likes.MaxApply, TempFilesDir: tempFolder()}
	sorter, rows, failure := extsort.Generic(input, decodeRow, encodeRow, compareRows, config)
	s := &sortedRows{rows: rows, failure: failure, cancel: cancel}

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

// nextEdge returns the rows of the next edge, combined into one by unite. After the last edge, it returns false and
// the reason why the rows have ended early, if any.
func (s *sortedRows) nextEdge(unite func(earlier, later edgeRow) edgeRow) (united edgeRow, found bool, _ error) {
	if !s.hasAhead {
		s.ahead, s.hasAhead = <-s.rows
	}
	if !s.hasAhead {
		return edgeRow{}, false, s.err()
	}

	united = s.ahead
	for {
		s.ahead, s.hasAhead = <-s.rows
		if !s.hasAhead || s.ahead.Edge != united.Edge {
			return united, true, nil
		}
		united = unite(united, s.ahead)
	}
}

func (s *sortedRows) err() error { return tempFileError(<-s.failure) }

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
