package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// ApplyFunc applies up to [likes.MaxApply] replays, as [likes.Service] does.
type ApplyFunc func(context.Context, []likes.Mutation) []likes.Result

// Config says how an import runs.
type Config struct {
	// Batch is the number of rows in one call to the [ApplyFunc], from 1 to likes.MaxApply. Calls are smaller for a while
	// after one has failed.
	Batch int
	// Lanes is the number of batches that are applied concurrently, from 1 to 64. Each lane has its own queue of
	// batches. Unless the rows are sorted (see the Run field), all rows for one item go to the same lane.
	Lanes int
	// ConcurrentItems lets batches of different items be written concurrently. The catalog's writer must allow that.
	ConcurrentItems bool
	// Run is the number of rows to buffer and sort before applying them, up to MaxRun. Zero disables sorting. It
	// applies to likes, and to items with text ids. A run with text ids ends sooner if it fills its share of the memory.
	Run int
	// Widen lets a row make a stored item or its counts more visible, unlock it, add a follow or lift a block.
	Widen bool
	// Skip makes the import skip bad lines instead of stopping at the first.
	Skip bool
	// CallTimeout is the timeout of one call to the store.
	CallTimeout time.Duration
	// RetryFor is how long to retry a batch that makes no progress before the import fails.
	RetryFor time.Duration
}

// DefaultConfig returns a configuration with the largest batch size and four concurrent calls, so that the server
// never waits for the next batch.
func DefaultConfig() Config {
	return Config{Batch: likes.MaxApply, Lanes: 4, CallTimeout: time.Minute, RetryFor: 2 * time.Minute}
}

const maxLanes = 64

func (c Config) validate() error {
	switch {
	case c.Batch < 1 || c.Batch > likes.MaxApply:
		return likes.Errorf(likes.ErrInvalid, "batch of %d lines, want 1 to %d", c.Batch, likes.MaxApply)
	case c.Lanes < 1 || c.Lanes > maxLanes:
		return likes.Errorf(likes.ErrInvalid, "%d batches in flight, want 1 to %d", c.Lanes, maxLanes)
	case c.Run < 0 || c.Run > MaxRun:
		return likes.Errorf(likes.ErrInvalid, "run of %d lines, want 0 to %d", c.Run, MaxRun)
	case c.CallTimeout <= 0 || c.RetryFor <= 0:
		return likes.Errorf(likes.ErrInvalid, "the timeout of a call and the time of retries must be positive")
	default:
		return nil
	}
}

// Summary holds an import's totals.
type Summary struct {
	// Lines is the number of likes and unlikes read.
	Lines int64
	// These fields count the applied lines by outcome. If a line was retried, only its last attempt is counted.
	Changed, Unchanged, Superseded, Accepted int64
	// Erased is the number of items, blocks or follows that name an erased user.
	Erased int64
	// Merged is the number of items that stay deleted because they were merged into others.
	Merged int64
	// NotWidened is the number of rows that were left out, wholly or in part, without [Config.Widen].
	NotWidened int64
	// Skipped is the number of bad lines. Bad holds the errors of the first MaxBad of them.
	Skipped int64
	Bad     []*LineError
	// Through is the line up to which everything has been applied. It is the last line read, unless the import
	// failed or was interrupted.
	Through int64
	// Uncertain is set if some failed lines may have been applied.
	Uncertain bool
}

// Applied is the number of lines that were applied.
func (s Summary) Applied() int64 { return s.Changed + s.Unchanged + s.Superseded + s.Accepted }

// MaxBad is the maximum number of errors in [Summary.Bad].
const MaxBad = 20

// Import applies the rows of a Reader. It cannot be reused after Run.
type Import struct {
	reader            *Reader
	apply             ApplyFunc
	resolver          ids.Resolver
	inspector         store.Inspector
	config            Config
	lanes             []lane
	run               run
	itemRun           itemRun
	runNames          runNames
	runBytes          int
	totals            totals
	catalog           catalogBatch
	replaysSize       partSize
	keysSize          partSize
	edgesSize         partSize
	lines, done       atomic.Int64
	undatedSuperseded atomic.Int64
	// See [Import.keepContested] for these two.
	lookedUp       atomic.Int64
	changesInPlace atomic.Bool
	// stalled is the reason for the current retries, or nil while there is progress.
	stalled atomic.Pointer[string]

	mu     sync.Mutex // guards the fields below
	sum    Summary
	failed error
	lost   int64 // lowest line number of the rows that were not applied, or 0

	contested []likes.Mutation
}

// lane is a queue of batches that are applied one after the other.
type lane struct {
	next  *batch // the batch that is being filled
	queue chan *batch
	free  chan *batch
}

type batch struct {
	replays []likes.Mutation
	texts   []textIDs // of each replay, or empty if they have their keys
	lines   []int64   // the line number of each replay
}

// replay is a like or an unlike to import. The fields are exported for the encoder of a [spool].
type replay struct {
	likes.Mutation
	Texts textIDs
	Line  int64
}

// NewImport returns an import that is ready to run, or ErrInvalid for a bad configuration. If apply is nil, the
// import is a dry run that only reads the input.
func NewImport(r *Reader, apply ApplyFunc, c Config) (*Import, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	return &Import{reader: r, apply: apply, config: c, lanes: make([]lane, c.Lanes), runBytes: maxRunBytes()}, nil
}

// Lines returns how many lines have been read. It may be called while the import runs.
func (i *Import) Lines() int64 { return i.lines.Load() }

// Done returns how many lines have been applied, or read in a dry run. It may be
// called while the import runs.
func (i *Import) Done() int64 { return i.done.Load() }

// UndatedSuperseded returns the number of lines that had no time and lost to a newer stored write.
func (i *Import) UndatedSuperseded() int64 { return i.undatedSuperseded.Load() }

// Stalled returns the reason why the import is retrying, or "". It may be called during Run.
func (i *Import) Stalled() string {
	if why := i.stalled.Load(); why != nil {
		return *why
	}
	return ""
}

// Run reads and applies the whole input. It returns a summary even after an error:
//   - After a [*LineError], all lines before the bad one have been applied.
//   - After cancellation or any other error, the lines up to Summary.Through have been applied, and later ones may
//     have been.
//
// Running the import again is always safe, and completes it.
func (i *Import) Run(ctx context.Context) (Summary, error) { return i.runWith(ctx, i.read, i.applyAll) }

// runWith calls read, which distributes rows to the lanes, and passes each of their batches to process.
func (i *Import) runWith(ctx context.Context, read func(context.Context) error, process func(context.Context, *batch) error) (Summary, error) {
	stop, cancel := context.WithCancel(ctx)
	defer cancel()
	var workers sync.WaitGroup
	for n := range i.lanes {
		l := &i.lanes[n]
		// The queue holds one batch, so that the worker stays busy while the next batch is being filled.
		l.queue = make(chan *batch, 1)
		l.free = make(chan *batch, 3)
		workers.Go(func() { i.work(stop, cancel, l, process) })
	}

	// Read the input, hand over all buffered rows, and wait for the workers.
	err := read(stop)
	if errors.Is(err, ErrRefused) {
		i.dropBuffered(err)
	}
	_ = i.flushTotals(stop) // a failure is kept in i.failed
	_ = i.flushItemRun(stop)
	_ = i.flushCatalog(stop, 0)
	_ = i.flushRun(stop)
	for n := range i.lanes {
		if l := &i.lanes[n]; l.next != nil {
			l.queue <- l.next
		}
		close(i.lanes[n].queue)
	}
	workers.Wait()

	// Find the line up to which everything has been applied.
	i.sum.Lines = i.Lines()
	i.sum.Through = i.reader.Line()
	var bad *LineError
	if errors.As(err, &bad) {
		i.sum.Through = bad.Line - 1
	}
	var refused refusalError
	if errors.As(err, &refused) {
		i.sum.Through = refused.line - 1
	}
	if i.lost > 0 {
		i.sum.Through = i.lost - 1
	}

	switch {
	case err == nil && i.failed == nil: // success, even if the context has just ended
		return i.sum, nil
	case ctx.Err() != nil:
		return i.sum, ctx.Err()
	case i.failed != nil:
		return i.sum, i.failed
	default:
		return i.sum, err
	}
}

// read distributes the rows to the lanes until the input ends, an error occurs or ctx is done.
func (i *Import) read(ctx context.Context) error {
	for ctx.Err() == nil {
		m, err := i.reader.Next()
		var bad *LineError
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.As(err, &bad) && i.config.Skip:
			i.skip(bad)
			continue
		case err != nil:
			return err
		}
		i.lines.Add(1)
		if err := i.add(ctx, m); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// add passes on the row just read.
func (i *Import) add(ctx context.Context, m likes.Mutation) error {
	switch {
	case i.apply == nil:
		i.done.Add(1)
		return nil
	case i.reader.config.Table != "":
		return i.addCatalogRow(ctx)
	case m.Op == likes.Add:
		return i.addTotal(ctx, &m)
	}

	i.observeChanges(&m)
	if i.config.Run > 0 {
		return i.collect(ctx, &m)
	}
	i.enqueue(replay{Mutation: m, Texts: i.reader.texts, Line: i.reader.Line()})
	return nil
}

// enqueue adds a row to the batch of its item's lane, and queues that batch if it is full.
func (i *Import) enqueue(row replay) {
	l := &i.lanes[shard.Lane(row.Edge.Item, len(i.lanes))]
	if l.next == nil {
		l.next = l.empty(i.config.Batch)
	}

	b := l.next
	b.replays = append(b.replays, row.Mutation)
	b.texts = append(b.texts, row.Texts)
	b.lines = append(b.lines, row.Line)
	if len(b.replays) == i.config.Batch {
		l.queue <- b
		l.next = nil
	}
}

// dropBuffered drops the rows that wait for their batch, because the doubt that has refused the input covers them too.
func (i *Import) dropBuffered(refusal error) {
	for n := range i.lanes {
		if l := &i.lanes[n]; l.next != nil {
			i.recordFailure(l.next.lines[0], refusal)
			l.next = nil
		}
	}
	if len(i.run.rows) > 0 {
		i.recordFailure(i.run.lines[0], refusal)
		i.run = run{}
	}
	if len(i.itemRun.rows) > 0 {
		i.recordFailure(i.itemRun.rows[0].line, refusal)
		i.itemRun = itemRun{}
	}
	if len(i.catalog.rows) > 0 {
		i.recordFailure(i.catalog.line, refusal)
		i.catalog.rows = nil
	}
	if len(i.totals.batch) > 0 {
		i.recordFailure(i.totals.line, refusal)
		i.totals.batch = nil
	}
}

func (i *Import) skip(bad *LineError) {
	i.sum.Skipped++
	if len(i.sum.Bad) < MaxBad {
		i.sum.Bad = append(i.sum.Bad, bad)
	}
}

// empty returns an empty batch, reusing one if possible.
func (l *lane) empty(size int) *batch {
	select {
	case b := <-l.free:
		*b = batch{replays: b.replays[:0], texts: b.texts[:0], lines: b.lines[:0]}
		return b
	default:
		return &batch{replays: make([]likes.Mutation, 0, size), lines: make([]int64, 0, size)}
	}
}

// work processes the batches in the queue of l. If a batch fails, work calls cancel, which stops the reading of the
// input and the retries in all lanes.
func (i *Import) work(ctx context.Context, cancel context.CancelFunc, l *lane, process func(context.Context, *batch) error) {
	for b := range l.queue {
		rest := *b
		if err := process(ctx, &rest); err != nil {
			i.recordFailure(slices.Min(rest.lines), err)
			cancel()
		}
		select {
		case l.free <- b:
		default:
		}
	}
}

// recordFailure records the lowest line that an error has kept from being applied.
func (i *Import) recordFailure(line int64, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.lost == 0 || line < i.lost {
		i.lost = line
	}
	if i.failed == nil {
		i.failed = err
	}
}

// fromLine adds the place of a batch of consecutive rows to its error.
func fromLine(line int64, err error) error {
	return fmt.Errorf("apply the lines from %d on: %w", line, err)
}
