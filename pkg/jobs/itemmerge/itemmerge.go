// Package itemmerge merges a source item into a target item. Afterwards, every user who liked either item likes the
// target. Tallies such as views are added together.
//
// A merge is recorded before it changes anything, and every step can be repeated. Any process can therefore finish
// an interrupted merge. The record is kept afterwards, so that later imports can redirect rows from the source to
// the target. The source keeps its tombstones, which let those imports recognize outdated rows.
package itemmerge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Request says what to merge.
type Request struct {
	From   likes.Item `json:"from"`
	Into   likes.Item `json:"into"`
	DryRun bool       `json:"dry_run"`
}

// Moved is a merge's effect on one counter.
type Moved struct {
	Counter string `json:"counter"`
	// Added is the increase in the target's count. Both is the number of users who had reacted to both items.
	Added int64 `json:"added"`
	Both  int64 `json:"both"`
}

// Stores holds the dependencies of a merge.
type Stores struct {
	Edges   store.Edges
	Catalog store.Catalog
	// Apply applies writes that already have a timestamp. SetTotal stores a starting total, which is an amount that
	// a tally includes without individual events.
	Apply    func(context.Context, []likes.Mutation) []likes.Result
	SetTotal func(context.Context, store.StartingTotal) error
	// Settle is how long servers may still accept writes for an item after it was deleted.
	Settle time.Duration
	// Drain, if not nil, replaces the fixed wait that Settle specifies. It returns once all other machines have
	// stopped accepting writes for the deleted item, and have none pending.
	Drain func(ctx context.Context, item likes.Item, settle time.Duration) error
	// Barrier waits until all acknowledged operations are applied. It is nil if writes are synchronous.
	Barrier func(context.Context) error
	Records *Records
	Groups  writerules.Groups
	// Registered treats items without a catalog row as nonexistent.
	Registered bool
	// OwnerOnlyLikers is true if some counter shows its likers only to the item's owner.
	OwnerOnlyLikers bool

	counters likes.CounterNames
}

// Merge deletes the source item, so that it gets no more likes, and then moves its counters
// to the target. After ErrInvalid, nothing has changed.
func (s Stores) Merge(ctx context.Context, r Request) (all []Moved, err error) {
	if r.Into, err = s.check(ctx, r); err != nil {
		return nil, err
	}
	if s.Records != nil {
		if s.counters, err = tables.CounterNames(ctx, s.Records.Databases[0]); err != nil {
			return nil, err
		}
	}
	if !r.DryRun {
		if err := s.begin(ctx, r); err != nil {
			return nil, err
		}
	}
	// Another merge may move the target into a third item meanwhile. Repeat until the chain of merges stops growing.
	for done := []likes.Item(nil); ; {
		path, err := s.follow(ctx, r.From, r.Into)
		if err != nil {
			return all, err
		}
		if slices.Equal(path, done) {
			return all, s.Records.put(ctx, r.From, record{into: r.Into, finished: true})
		}
		moved, err := s.move(ctx, path, r.DryRun)
		if done == nil {
			all = moved
		}
		if done = path; err != nil || r.DryRun {
			return all, err
		}
	}
}

// begin records the merge and closes the source item to writes.
func (s Stores) begin(ctx context.Context, r Request) error {
	if err := s.barrier(ctx); err != nil { // fail before changing anything
		return err
	}
	for _, item := range []likes.Item{r.From, r.Into} {
		if err := s.forgetIfRestored(ctx, item); err != nil {
			return err
		}
	}
	if err := s.Records.put(ctx, r.From, record{into: r.Into}); err != nil {
		return err
	}
	// Check for a cycle again. If A is merged into B while B is merged into A, at least one merge now sees the other.
	if _, err := s.follow(ctx, r.From, r.Into); errors.Is(err, errCycle) {
		return errors.Join(err, s.Records.put(ctx, r.From, record{}))
	} else if err != nil {
		return err
	}
	if _, _, err := s.Catalog.PutItem(ctx, store.ItemChange{Item: r.From, State: visibility.Deleted}); err != nil {
		return err
	}
	if s.Drain != nil {
		return s.Drain(ctx, r.From, s.Settle)
	}
	return retry.Sleep(ctx, s.Settle)
}

// forgetIfRestored deletes the merge record of an item that was merged and later restored. The old merge copied the
// item's tallies to its target, and the item still has them too. So that a new merge does not count them twice,
// forgetIfRestored first subtracts them from the old target.
func (s Stores) forgetIfRestored(ctx context.Context, item likes.Item) error {
	old, err := s.state(ctx, item)
	if err != nil || !old.restored() {
		return err
	}
	if !old.exists() { // the copied tallies name the old target, if there are any
		if old.record, err = s.Records.unrecorded(ctx, item); err != nil {
			return err
		} else if !old.exists() {
			return s.Records.put(ctx, item, record{})
		}
	}
	path, err := s.follow(ctx, old.into)
	if err != nil {
		return err
	}
	for _, c := range slices.DeleteFunc(s.counters.All(), likes.Counter.IsSet) {
		if err := s.setTotal(ctx, c, item, old.into, 0); err != nil {
			return err
		}
		if err := s.carryTally(ctx, c, path); err != nil {
			return err
		}
	}
	return s.Records.put(ctx, item, record{})
}

func (s Stores) move(ctx context.Context, path []likes.Item, dryRun bool) (all []Moved, err error) {
	if err := s.barrier(ctx); err != nil {
		return nil, err
	}
	for _, c := range s.counters.All() {
		moved, move := Moved{Counter: s.counters.Name(c)}, s.moveLikers
		if c.IsTally() {
			move = s.moveTally
		}
		if err := move(ctx, c, path, dryRun, &moved); err != nil {
			return all, fmt.Errorf("merge the %v: %w", c, err)
		}
		all = append(all, moved)
	}
	return all, nil
}

func (s Stores) barrier(ctx context.Context) error {
	if s.Barrier == nil {
		return nil
	}
	return s.Barrier(ctx)
}
