// Package fromlog compares databases with the log, and restores records that
// they have lost.
//
// # Comparison
//
// Each database stores the offset up to which it has applied each partition. That offset and the
// edges are read in one snapshot, so the comparison is exact even during concurrent writes. For
// each record below the offset, the database must contain the event, or an edge that is at least
// as new as the record. A counter such as likes must also equal the number of its liked edges.
//
// The comparison skips unapplied records, erased users, dead letters, and
// events whose ids have expired.
//
// # Repair
//
// A missing record is applied as a replay, with its original timestamp. It never overwrites a newer write or
// restores data of an erased user. If a counter still included a lost edge, restoring the edge counts it twice.
// Package [reconcile] therefore checks the affected counters afterwards. Repairs are idempotent.
//
// From tier 4 on, the scan also repairs the rows that a restored snapshot of the edge store gets wrong; see leftovers.go.
//
// Alternatively, [Walk.Rewind] makes the aggregators apply the records again.
// That restores edges without a comparison, but repairs no counters.
//
// # Order and memory
//
// Each partition is read in chunks, from newest to oldest, so the scan sees the newest record of each edge first.
// Recent records are also the most likely to have been lost. The scan keeps the current chunk in memory. To avoid
// repeating work, it also remembers up to [maxListed] reported edges and up to [maxCompared] checked counters.
// Beyond those limits, an edge or counter may be handled twice.
package fromlog

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// Limits on a scan.
const (
	// MaxPerSecond is the highest value of Config.PerSecond. No log can be read this
	// fast, so it disables throttling.
	MaxPerSecond = reconcile.MaxPerSecond

	// step is the number of offsets that are read and compared as one chunk, which takes about 2 MB.
	step = 16_384
	// queryBatch is the number of edges or events per query. repairBatch is their number per repair transaction.
	queryBatch, repairBatch = 1000, 500
	// workers is the number of partitions that are compared concurrently, so that log
	// reads overlap with database queries.
	workers = 4
	// To avoid duplicates, each worker remembers up to maxListed reported edges, and the
	// whole scan remembers up to maxCompared checked counters. An entry takes about 50 bytes.
	maxListed, maxCompared = 100_000, 500_000
	// slack is a margin for clock skew. An event id that expires within this time may already have been deleted.
	slack = time.Minute
)

// Log is a log that can be searched by time.
type Log interface {
	store.Log
	// Since returns, for each partition, the offset of the first record with a time at
	// or after t. If there is no such record, it returns the partition's end offset.
	Since(ctx context.Context, t time.Time) ([]int64, error)
}

// Database is the interface that a scan needs from each database.
type Database interface {
	store.Ledger
	store.EventLedger
	store.Edges
	store.Tallies
	store.Auditor
}

// Stores holds the log and the databases built from it. The caller must close
// them.
type Stores struct {
	Log Log
	// Topic is the name under which the databases store the log's offsets.
	Topic string
	// Databases holds all databases. Slots maps each item to an index in this slice.
	Databases []Database
	Slots     shard.Map
	// Moved, if not nil, returns an error once Slots is out of date.
	Moved func() error
	// Stripes is the number of stripes in the log; see [shard.Layout].
	Stripes int
	// Closed means that no aggregator will apply the rest of the log, so that all of it is compared.
	Closed bool
	// IDs finds the likes that have no text id. Its zero value is for integer ids.
	IDs reconcile.LostIDs
}

// moved returns an error if s.Slots is known to be out of date.
func (s *Stores) moved() error {
	if s.Moved == nil {
		return nil
	}
	return s.Moved()
}

// Config selects the records to compare and the action to take.
type Config struct {
	// Since and Until select records by time. If Since is zero, the range starts at the oldest
	// record. If Until is zero, the range ends where the log ended when the scan was created.
	Since, Until time.Time
	// Partitions restricts the scan to these partitions. If it is empty, all partitions are scanned.
	Partitions []int
	// DryRun lists differences without repairing them.
	DryRun bool
	// PerSecond is the maximum number of records to read per second, from 1 to MaxPerSecond.
	PerSecond int
	// Remembered is how long the databases keep event ids for deduplication.
	Remembered time.Duration
}

// Check returns ErrInvalid if the configuration is not valid for a log with the given number of partitions.
func (c Config) Check(partitions int) error {
	named := make(map[int]bool, len(c.Partitions))
	for _, p := range c.Partitions {
		if p < 0 || p >= partitions {
			return likes.Errorf(likes.ErrInvalid, "partition %d: the log has partitions 0 to %d", p, partitions-1)
		}
		if named[p] {
			return likes.Errorf(likes.ErrInvalid, "partition %d is named twice", p)
		}
		named[p] = true
	}
	switch {
	case c.PerSecond < 1 || c.PerSecond > MaxPerSecond:
		return likes.Errorf(likes.ErrInvalid, "%d records per second, want 1 to %d", c.PerSecond, MaxPerSecond)
	case c.Remembered <= 0:
		return likes.Errorf(likes.ErrInvalid, "events are remembered for %v, want more than 0", c.Remembered)
	case !c.Since.IsZero() && !c.Until.IsZero() && !c.Since.Before(c.Until):
		return likes.Errorf(likes.ErrInvalid, "from %v until %v there are no records", c.Since, c.Until)
	}
	return nil
}

// Summary holds a scan's totals.
type Summary struct {
	// Records is the number of log records read. Unreadable is the number of those that were invalid.
	Records, Unreadable int64
	// Busy is the number of counters that changed too fast to be compared.
	Busy int64
	// Edges, Events and Counters are how many of each were compared. An edge that
	// appears in several chunks of the log is counted once per chunk.
	Edges, Events, Counters int64
	// Differences is the number of mismatches found. Repaired is the number of those that are now fixed.
	Differences, Repaired int64
	// Ahead is the number of offsets that at least one database had not yet applied when the scan began.
	// Lost is the number of offsets that a database has applied but that lie beyond the log's current end.
	Ahead, Lost int64
	// Erased is the number of edges that were skipped because their user is erased.
	// Forgotten is the number of events that were skipped because their ids have expired.
	Erased, Forgotten int64
	// Expired is the number of records that expired before the scan reached them. Gaps
	// is the number of offsets that have no record.
	Expired, Gaps int64
	// Missed is the number of records that expired before a database had applied them.
	Missed int64
	// LostIDs is the number of stored likes whose user or item has no text id.
	LostIDs int64
	// ContinuedIn is the next topic, if a migration has closed this one.
	ContinuedIn string
}

// span is the offset range to scan in one partition.
type span struct {
	partition int
	from, to  int64
	// next holds, for each database, the first offset that it had not applied when the
	// scan began. The value is 0 for a database that stores no items of this partition.
	next []int64
}

// Walk is a scan that compares the log with the databases. Call Run only once.
type Walk struct {
	Stores
	config Config
	found  func(Difference) error

	spans []span
	skew  time.Duration // the first database's clock minus the local clock
	total int64         // number of offsets to scan
	done  atomic.Int64
	// cutOff is set if a partition has lost records to its retention, and has none left from before Config.Since.
	cutOff bool

	mu       sync.Mutex // guards the sum and compared fields, and serializes calls to found
	sum      Summary
	compared map[store.Key]struct{}

	throttleMu sync.Mutex // serializes waits for the rate limit
	pacer      *pace.Pacer

	awaitTimeout time.Duration // how long Await waits for an aggregator; only tests change it
}

// New prepares a scan, or returns ErrInvalid for a bad configuration. The scan
// passes each difference to the callback, after any attempt to repair it. The
// callback is never called concurrently. If it returns an error, the scan stops.
func New(ctx context.Context, s Stores, c Config, found func(Difference) error) (*Walk, error) {
	if err := c.Check(s.Log.Partitions()); err != nil {
		return nil, err
	}
	w := &Walk{Stores: s, config: c, found: found, pacer: pace.New(c.PerSecond), compared: map[store.Key]struct{}{}, awaitTimeout: defaultAwaitTimeout}
	if err := w.plan(ctx); err != nil {
		return nil, err
	}
	return w, nil
}

// plan computes the offset range to scan in each partition. It reads the databases' applied offsets
// before the log's end offsets. In the other order, a database could appear to be ahead of the log.
func (w *Walk) plan(ctx context.Context) error {
	next, err := w.progress(ctx, w.Log.Partitions())
	if err != nil {
		return err
	}
	now, err := w.Databases[0].Now(ctx)
	if err != nil {
		return err
	}
	w.skew = time.Until(now)

	bounds, err := w.Log.Bounds(ctx)
	if err != nil {
		return err
	}
	if err := w.checkLastRecord(ctx, bounds[0]); err != nil {
		return err
	}
	since, until, err := w.times(ctx)
	if err != nil {
		return err
	}

	chosen := w.config.Partitions
	if len(chosen) == 0 {
		for p := range w.Log.Partitions() {
			chosen = append(chosen, p)
		}
	}
	for _, p := range chosen {
		from, end := bounds[p].First, bounds[p].End
		if since != nil {
			from = max(from, since[p])
			w.cutOff = w.cutOff || (from == bounds[p].First && from > 0)
		}
		if until != nil {
			end = min(end, until[p])
		}
		w.planSpan(p, from, end, bounds[p], next)
	}
	return nil
}

// planSpan adds the span of partition p: the offsets in [from, end) that at least one database has applied. next holds each
// database's first unapplied offset in each partition. The offsets that cannot be compared are counted in the summary.
func (w *Walk) planSpan(p int, from, end int64, kept store.LogBounds, next [][]int64) {
	s := span{partition: p, from: from, next: make([]int64, len(w.Databases))}
	appliedByAll := kept.End
	for c := range w.Databases {
		if !w.layout(w.Log.Partitions()).Holds(&w.Slots, c, p) {
			continue
		}
		if next[c][p] > 0 { // a new database need not start with the first record
			w.sum.Missed += max(0, kept.First-next[c][p])
		}
		if w.Closed {
			next[c][p] = kept.End
		}
		s.next[c] = next[c][p]
		s.to = max(s.to, s.next[c])
		appliedByAll = min(appliedByAll, s.next[c])
		w.sum.Lost += max(0, s.next[c]-kept.End)
	}
	s.to = min(s.to, end)

	w.sum.Ahead += max(0, end-max(s.from, appliedByAll))
	if s.from < s.to {
		w.total += s.to - s.from
	}
	w.spans = append(w.spans, s)
}

// MayLack reports whether records after Config.Since may have expired, given the log's retention.
func (w *Walk) MayLack(retention time.Duration) bool {
	return w.cutOff && time.Since(w.config.Since) > retention
}

// Left returns how many records below the given end offsets are still
// unapplied. It queries only the databases.
func (s *Stores) Left(ctx context.Context, ends []store.LogBounds) (left int64, err error) {
	next, err := s.progress(ctx, len(ends))
	if err != nil {
		return 0, err
	}
	for c := range next {
		for p, bounds := range ends {
			if s.layout(len(ends)).Holds(&s.Slots, c, p) {
				left += store.Unapplied(bounds, next[c][p])
			}
		}
	}
	return left, nil
}

func (s *Stores) layout(partitions int) shard.Layout {
	return shard.Layout{Partitions: partitions, Stripes: s.Stripes}
}

// progress returns how far each database has applied each partition.
func (s *Stores) progress(ctx context.Context, partitions int) ([][]int64, error) {
	next := make([][]int64, len(s.Databases))
	for c, db := range s.Databases {
		next[c] = make([]int64, partitions)
		var all []store.Progress
		err := retry.Do(ctx, func() (err error) { all, err = db.Progress(ctx, s.Topic); return err })
		if err != nil {
			return nil, fmt.Errorf("database %d: %w", c, err)
		}
		for _, p := range all {
			if p.Partition < len(next[c]) { // skip the pseudo-partition for writes that bypass the log
				next[c][p.Partition] = p.Next
			}
		}
	}
	return next, nil
}

// times converts Config.Since and Config.Until to one offset per partition. It returns nil for a time that is zero.
func (w *Walk) times(ctx context.Context) (since, until []int64, err error) {
	if !w.config.Since.IsZero() {
		if since, err = w.Log.Since(ctx, w.config.Since); err != nil {
			return nil, nil, err
		}
	}
	if !w.config.Until.IsZero() {
		if until, err = w.Log.Since(ctx, w.config.Until); err != nil {
			return nil, nil, err
		}
	}
	return since, until, nil
}

// now returns the current time according to the first database's clock.
func (w *Walk) now() time.Time { return time.Now().Add(w.skew).Truncate(time.Microsecond).UTC() }

// Progress returns the number of offsets scanned so far, and the total number to
// scan. It may be called while the scan runs.
func (w *Walk) Progress() (done, total int64) { return w.done.Load(), w.total }

// Run scans until it finishes, fails or the context ends. It always returns a summary. Completed repairs are not
// undone.
func (w *Walk) Run(ctx context.Context) (Summary, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	spans := make(chan *span)
	var all sync.WaitGroup
	for range min(workers, len(w.spans)) {
		all.Go(func() {
			for s := range spans {
				if err := w.span(ctx, s); err != nil {
					stop(fmt.Errorf("partition %d: %w", s.partition, err))
				}
			}
		})
	}

dispatch:
	for i := range w.spans {
		select {
		case spans <- &w.spans[i]:
		case <-ctx.Done():
			break dispatch
		}
	}
	close(spans)
	all.Wait()

	for _, db := range w.Databases {
		if err := reconcile.FinishRepairs(ctx, db); err != nil {
			stop(err)
		}
	}
	return w.sum, context.Cause(ctx)
}

// span compares an offset range of one partition with the databases, starting with the newest chunk.
func (w *Walk) span(ctx context.Context, s *span) error {
	p := &pass{Walk: w, span: s, listed: map[likes.Edge]struct{}{}}
	for to := s.to; to > s.from; {
		from := max(s.from, to-step)
		if err := p.step(ctx, from, to); err != nil {
			return err
		}
		w.done.Add(to - from)
		to = from
	}
	return ctx.Err()
}

// add updates the summary while holding the lock.
func (w *Walk) add(add func(sum *Summary)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	add(&w.sum)
}

// reportDifference adds a difference to the summary, and passes it to the callback.
func (w *Walk) reportDifference(d Difference) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sum.Differences++
	if d.State == Repaired || d.State == Overtaken {
		w.sum.Repaired++
	}
	return w.found(d)
}

// throttle waits until the rate limit allows n more records.
func (w *Walk) throttle(ctx context.Context, n int) error {
	w.throttleMu.Lock()
	defer w.throttleMu.Unlock()
	return w.pacer.Wait(ctx, n)
}
