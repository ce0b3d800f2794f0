package regionsync

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/tier5"
)

// applier is a process's aggregator in a joining region.
type applier struct {
	backfill *backfill
	stop     func(context.Context) error
	failure  atomic.Pointer[error] // the aggregator's last error
	ends     []store.LogBounds     // the log at the last call of keepUp
}

func (b *backfill) startApplier(ctx context.Context) (a *applier, err error) {
	a = &applier{backfill: b, stop: func(context.Context) error { return nil }}
	if b.own.StartCounting == nil {
		return a, nil
	}
	round := b.Round
	a.stop, err = b.own.StartCounting(ctx, tier5.Counting{
		Log: gaplessLog{b.own.Log, b.Needed},
		Allowed: func(ctx context.Context) (bool, error) {
			var now backfillState
			err := readNote(ctx, b.own, backfillNote, &now)
			return now.Applying && now.Round == round, err
		},
		Failed: func(err error) { a.failure.Store(&err) },
	})
	return a, err
}

// keepUp waits for the records that the log had at the previous call. Copying and applying thus overlap, and the backlog
// stays below two steps.
func (a *applier) keepUp(ctx context.Context) (err error) {
	before := a.ends
	a.ends, err = a.backfill.own.Log.Bounds(ctx)
	if err != nil {
		return err
	}
	return a.await(ctx, before)
}

// awaitAll waits for the records that the log had at the last call of keepUp.
func (a *applier) awaitAll(ctx context.Context) error { return a.await(ctx, a.ends) }

func (a *applier) await(ctx context.Context, ends []store.LogBounds) error {
	b := a.backfill
	if b.own.StartCounting == nil { // the region's servers apply the copy, and [Uncounted] watches them
		return nil
	}
	err := store.AwaitBacklog(ctx, stalledAfter, func() (left int64, _ error) {
		log, err1 := b.own.Log.Bounds(ctx)
		applied, err2 := appliedOffsets(ctx, b.own)
		if err := errors.Join(err1, err2); err != nil {
			return 0, err
		}
		if b.lostUnapplied(log, applied) {
			return 0, b.expiredIn(b.own)
		}
		for p := range ends {
			left += max(0, ends[p].End-max(applied[p], b.Needed[p]))
		}
		return left, nil
	})
	if !errors.Is(err, store.ErrStalled) {
		return err
	}
	if failure := a.failure.Load(); failure != nil {
		err = fmt.Errorf("%w: %s", err, (*failure).Error()) // the kind of the cause would decide about retries
	}
	return likes.Errorf(likes.ErrUnavailable, "records wait in the log of region %s (%w)", b.own.Region, err)
}

// appliedOffsets returns how far all of a region's databases have applied each partition. It costs less than
// [tier5.Stores.Flush], and says nothing about the edge store.
func appliedOffsets(ctx context.Context, s *tier5.Stores) ([]int64, error) {
	least := slices.Repeat([]int64{math.MaxInt64}, s.Layout.Partitions)
	for n, db := range s.Databases {
		leases, err := db.Progress(ctx, s.Topic)
		if err != nil {
			return nil, err
		}
		next := map[int]int64{}
		for _, l := range leases {
			next[l.Partition] = l.Next
		}
		for p := range least {
			if s.Layout.Holds(&s.Slots, n, p) {
				least[p] = min(least[p], next[p])
			}
		}
	}
	return least, nil
}

// awaitNoLeases waits until the aggregators of a region have left, or their leases have expired.
func awaitNoLeases(ctx context.Context, s *tier5.Stores) error {
	return store.AwaitBacklog(ctx, 2*stalledAfter, func() (held int64, _ error) {
		for _, db := range s.Databases {
			leases, err1 := db.Progress(ctx, s.Topic)
			now, err2 := db.Now(ctx)
			if err := errors.Join(err1, err2); err != nil {
				return 0, err
			}
			for _, l := range leases {
				if l.Until.After(now) {
					held++
				}
			}
		}
		return held, nil
	})
}

// gaplessLog keeps an aggregator from skipping expired records that the region needs. Its offsets then stay behind the
// log's start, where any process can see the loss.
type gaplessLog struct {
	store.Log
	needed []int64
}

func (l gaplessLog) Read(ctx context.Context, partition int, from int64) (store.LogReader, error) {
	reader, err := l.Log.Read(ctx, partition, from)
	if err != nil {
		return nil, l.refuseGap(err)
	}
	return gaplessReader{reader, l}, nil
}

func (l gaplessLog) refuseGap(err error) error {
	var gone *store.OutOfLogError
	if errors.As(err, &gone) && gone.First > max(gone.From, l.needed[gone.Partition]) {
		return likes.Errorf(likes.ErrUnavailable, "%s", err.Error())
	}
	return err
}

type gaplessReader struct {
	store.LogReader
	log gaplessLog
}

func (r gaplessReader) Next(ctx context.Context) ([]store.Record, int64, error) {
	records, end, err := r.LogReader.Next(ctx)
	return records, end, r.log.refuseGap(err)
}
