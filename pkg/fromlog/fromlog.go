// Package fromlog compares databases with the log that they are made from, and gives back
// to them what they have lost of it.
//
// # What is compared
//
// A database says how far it has applied each partition of the log, in the same snapshot
// in which it shows an edge. So what has to be there is known exactly, whoever writes
// meanwhile: the register of an edge must not be older than a record of it below that
// offset, a view or share below it must be remembered, and a counter of likes or saves must
// equal its edges. What lies beyond the offset is on its way and is no difference.
//
// Three things are no difference either: an edge of a user who is erased, a record that
// nobody can read (it is a dead letter), and a view or share that is older than these are
// remembered, of which nobody can say whether it was counted.
//
// # Repairs
//
// A record that is missing is applied as a replay: it changes nothing where something newer
// is stored, whoever has written that in between, and nothing of a user who is erased. Then
// the counters of what was looked at are compared and repaired ([reconcile]): an edge that
// was lost alone has left its count behind. All of it can be repeated.
//
// Or partitions are rewound ([Walk.Rewind]) and the aggregators that run apply them again.
// That is the same for edges, needs nobody to compare them, and repairs no counter.
//
// # Order and memory
//
// Partitions are read in steps from their ends to their beginnings: the first record of an
// edge that is met is then its newest, which is what a list of losses has to show and
// what a repair has to apply, and losses of late, which are the likely ones, are found
// first. A step is all that is held, with the edges of the partition that are listed
// already (up to [maxListed], beyond which older records of one may list it again) and the
// counters that are compared ([maxCompared], beyond which one may be compared again).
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

// The bounds of a walk.
const (
	// MaxPerSecond is more than any log gives: the walk is not paced. Two databases and a
	// broker on two busy cores gave 31,000 records a second of an edge each, and 115,000 of
	// five thousand edges.
	MaxPerSecond = reconcile.MaxPerSecond

	// step is how many offsets are looked at at a time: some 2 MB of operations.
	step = 16_384
	// asked is how many edges one statement looks for, and written how many one
	// transaction replays.
	asked, written = 1000, 500
	// workers is how many partitions are read at once: while one waits for the log,
	// others wait for their databases.
	workers = 4
	// maxListed and maxCompared bound what is remembered, at some 50 bytes each: of each
	// of the workers, and of the walk.
	maxListed, maxCompared = 100_000, 500_000
	// slack is what clocks may differ in: an event this much younger than the oldest that
	// are remembered may be forgotten all the same.
	slack = time.Minute
)

// Log is the log with an order in time.
type Log interface {
	store.Log
	// Since returns, for each partition, the offset of the first record whose time is
	// t or later; of a partition that has none its end.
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

// Stores are the log and what is made from it. They stay the caller's to close.
type Stores struct {
	Log Log
	// Topic names the log, by which the databases keep its offsets.
	Topic string
	// Databases are those of Slots, in its order.
	Databases []Database
	Slots     shard.Map
	// Moved returns an error once Slots are not the databases' any more; nil: they always
	// are.
	Moved func() error
	// Stripes are those of the log, as in [shard.Layout].
	Stripes int
}

// moved returns the error of Moved.
func (s *Stores) moved() error {
	if s.Moved == nil {
		return nil
	}
	return s.Moved()
}

// Config says what of the log is compared, and what is done.
type Config struct {
	// Since and Until bound the records by their times; zero: from the first that is kept,
	// up to the ends of the log when the walk begins.
	Since, Until time.Time
	// Partitions are those to look at; none: all.
	Partitions []int
	// DryRun: differences are listed, and nothing is changed.
	DryRun bool
	// PerSecond bounds how many records are read in a second, 1 to MaxPerSecond.
	PerSecond int
	// Remembered is how long databases remember events of tallies.
	Remembered time.Duration
}

// Check returns ErrInvalid that names what is out of range, for a log of so many partitions.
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

// Summary is what a walk found and did.
type Summary struct {
	// Records were read; of these Unreadable are no events that can be applied.
	Records, Unreadable int64
	// Edges, Events and Counters were compared, an edge once in each step.
	Edges, Events, Counters int64
	// Differences were found, and Repaired of them are right now.
	Differences, Repaired int64
	// Ahead is how many offsets lie beyond what some database had applied when the walk
	// began: nothing is expected of these yet. Lost is how many were applied that the log no
	// longer has at its end.
	Ahead, Lost int64
	// Erased is how many edges are of users who are erased, and Forgotten how many
	// events nobody can know of any more.
	Erased, Forgotten int64
	// Expired is how many records have left the log while the walk was on its way to them,
	// and Gaps how many offsets have no record.
	Expired, Gaps int64
}

// span is what is looked at of a partition.
type span struct {
	partition int
	from, to  int64
	// next is how far each database had applied it when the walk began; 0 if it has no
	// slot of it.
	next []int64
}

// Walk is one pass over the log. It runs once.
type Walk struct {
	Stores
	config Config
	found  func(Difference) error

	spans []span
	skew  time.Duration // of the reference clock, to this process' clock
	total int64         // offsets to look at
	done  atomic.Int64

	mu       sync.Mutex // of sum, found and compared
	sum      Summary
	compared map[store.Key]struct{}

	paying sync.Mutex // whoever has read waits for its turn and then for its pay
	pacer  *pace.Pacer

	patience time.Duration // abandoned, but in tests
}

// New returns a walk that knows what it will look at. found is called for every
// difference, after its repair, one at a time; its error ends the walk. The error is
// ErrInvalid for a configuration out of range.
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

// plan finds out what there is to look at. Offsets are asked for before the ends of the
// log, which they then do not exceed.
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

// Left returns how many records before these ends, one of each partition, are not applied
// by the databases that have slots of them. The log itself is not asked.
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
			if p.Partition < len(next[c]) { // the pseudo partition of what is not in the log follows
				next[c][p.Partition] = p.Next
			}
		}
	}
	return next, nil
}

// times returns the offsets of the bounds; nil for one that is not set.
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

// Run walks to the end, or until an error or the context's end, and returns what it did so
// far in any case. Repairs that were made stay made.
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

// span compares what is to be looked at of a partition, the newest first.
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

// pay waits until n records that were read are paid for.
func (w *Walk) pay(ctx context.Context, n int) error {
	w.paying.Lock()
	defer w.paying.Unlock()
	return w.pacer.Wait(ctx, n)
}
