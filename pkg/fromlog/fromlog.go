// Package fromlog compares databases with the log, and restores records that
// they have lost.
//
// # Comparison
//
// An edge is read in the same snapshot as its partition's applied offset, so
// the comparison is exact under concurrent writes. For each record below that
// offset, the register must be at least as new, or the event must be stored.
// Set counters must equal their edges.
//
// The comparison skips unapplied records, erased users, dead letters, and
// events whose ids have expired.
//
// # Repair
//
// A missing record is applied as a replay, so it never overwrites a newer write
// or revives an erased user. The affected counters are then reconciled
// ([reconcile]), since a lost edge may still be counted. Repairs are
// idempotent.
//
// Alternatively, [Walk.Rewind] makes the aggregators apply the records again.
// That restores edges without a comparison, but repairs no counters.
//
// # Order and memory
//
// Partitions are read backwards in steps. This finds each edge's newest record
// first, and recent losses, which are the most likely, early. Memory holds one
// step, up to [maxListed] reported edges and up to [maxCompared] audited
// counters. Beyond those limits, an edge or counter may be handled twice.
package fromlog

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/pace"
	"likectl/pkg/reconcile"
	"likectl/pkg/retry"
	"likectl/pkg/shard"
	"likectl/pkg/store"
)

// Limits on a scan.
const (
	// MaxPerSecond exceeds any log's speed, so it disables throttling.
	MaxPerSecond = reconcile.MaxPerSecond

	// step is how many offsets are looked at at a time: some 2 MB of operations.
	step = 16_384
	// asked is the number of edges per query, and written the number per repair
	// transaction.
	asked, written = 1000, 500
	// workers is how many partitions are read at once: while one waits for the log,
	// others wait for their databases.
	workers = 4
	// maxListed (per worker) and maxCompared (per scan) limit the deduplication
	// sets, at about 50 bytes an entry.
	maxListed, maxCompared = 100_000, 500_000
	// slack allows for clock skew: an event this close to expiry may already have
	// been deleted.
	slack = time.Minute
)

// Log is a log that can be searched by time.
type Log interface {
	store.Log
	// Since returns each partition's first offset at or after t, or its end
	// offset if there is no such record.
	Since(ctx context.Context, t time.Time) ([]int64, error)
}

// Database is one of the databases that the slots are divided among.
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
	// Databases are indexed by the numbers in Slots.
	Databases []Database
	Slots     shard.Map
	// Moved, if not nil, returns an error once Slots is out of date.
	Moved func() error
	// Stripes is the log's stripe count; see [shard.Layout].
	Stripes int
}

// moved returns the error of Moved.
func (s *Stores) moved() error {
	if s.Moved == nil {
		return nil
	}
	return s.Moved()
}

// Config selects the records to compare and the action to take.
type Config struct {
	// Since and Until select records by time. They default to the oldest record, and to the log's end when the scan
	// starts.
	Since, Until time.Time
	// Partitions limits the scan. Empty means all.
	Partitions []int
	// DryRun lists differences without repairing them.
	DryRun bool
	// PerSecond bounds how many records are read in a second, 1 to MaxPerSecond.
	PerSecond int
	// Remembered is the retention period of event ids.
	Remembered time.Duration
}

// Check validates the configuration for a log with the given partition count. It returns ErrInvalid.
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
	// Records counts the records read, and Unreadable the invalid ones.
	Records, Unreadable int64
	// Edges, Events and Counters count comparisons. An edge counts once per step.
	Edges, Events, Counters int64
	// Differences counts the mismatches found, and Repaired the ones fixed.
	Differences, Repaired int64
	// Ahead counts the offsets that some database had not applied when the scan
	// began. Lost counts applied offsets beyond the log's current end.
	Ahead, Lost int64
	// Erased counts skipped edges of erased users, and Forgotten skipped events
	// whose ids have expired.
	Erased, Forgotten int64
	// Expired counts records that expired before the scan reached them. Gaps counts offsets without a record.
	Expired, Gaps int64
}

// span is the offset range to scan in one partition.
type span struct {
	partition int
	from, to  int64
	// next is each database's applied offset at the start of the scan, or 0 if it owns none of the partition's slots.
	next []int64
}

// Walk is one pass over the log. It runs once.
type Walk struct {
	Stores
	config Config
	found  func(Difference) error

	spans []span
	skew  time.Duration // reference clock minus local clock
	total int64         // offsets to look at
	done  atomic.Int64

	mu       sync.Mutex // guards sum, found and compared
	sum      Summary
	compared map[store.Key]struct{}

	paying sync.Mutex // serializes waits for the rate limit
	pacer  *pace.Pacer

	patience time.Duration // equals abandoned, except in tests
}

// New plans a scan, or returns ErrInvalid for a bad configuration. found is
// called for each difference after its repair, never concurrently. An error
// from it stops the scan.
func New(ctx context.Context, s Stores, c Config, found func(Difference) error) (*Walk, error) {
	if err := c.Check(s.Log.Partitions()); err != nil {
		return nil, err
	}
	w := &Walk{Stores: s, config: c, found: found, pacer: pace.New(c.PerSecond), compared: map[store.Key]struct{}{}, patience: abandoned}
	if err := w.plan(ctx); err != nil {
		return nil, err
	}
	return w, nil
}

// plan computes the spans. It reads the applied offsets before the log's ends, so
// that no applied offset appears to be past the end.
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
		s := span{partition: p, from: bounds[p].First, next: make([]int64, len(w.Databases))}
		end, least := bounds[p].End, bounds[p].End
		if since != nil {
			s.from = max(s.from, since[p])
		}
		if until != nil {
			end = min(end, until[p])
		}
		for c := range w.Databases {
			if w.layout(w.Log.Partitions()).Holds(&w.Slots, c, p) {
				s.next[c] = next[c][p]
				s.to, least = max(s.to, next[c][p]), min(least, next[c][p])
				w.sum.Lost += max(0, next[c][p]-bounds[p].End)
			}
		}
		s.to = min(s.to, end)
		w.sum.Ahead += max(0, end-max(s.from, least))
		if s.from < s.to {
			w.total += s.to - s.from
		}
		w.spans = append(w.spans, s)
	}
	return nil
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
				left += max(0, bounds.End-max(bounds.First, next[c][p]))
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

// times converts Since and Until to offsets, or to nil if unset.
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

// now is the time by the databases' clock.
func (w *Walk) now() time.Time { return time.Now().Add(w.skew).Truncate(time.Microsecond).UTC() }

// Progress returns how many offsets have been looked at, and how many there are to look
// at. It may be called while the walk runs.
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
	for i := range w.spans {
		select {
		case spans <- &w.spans[i]:
			continue
		case <-ctx.Done():
		}
		break
	}
	close(spans)
	all.Wait()
	return w.sum, context.Cause(ctx)
}

// span compares one partition's range, newest first.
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

// add adds to the summary.
func (w *Walk) add(add func(sum *Summary)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	add(&w.sum)
}

// tell reports a difference.
func (w *Walk) tell(d Difference) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sum.Differences++
	if d.State == Repaired || d.State == Overtaken {
		w.sum.Repaired++
	}
	return w.found(d)
}

// pay waits until the rate limit allows n more records.
func (w *Walk) pay(ctx context.Context, n int) error {
	w.paying.Lock()
	defer w.paying.Unlock()
	return w.pacer.Wait(ctx, n)
}
