package regionsync

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka/mirror"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// A copy of the edges can outlast the retention of both logs. So every process that copies also applies the joining
// region's log, and waits for it. The process that leads the join also forwards what the home region's log receives
// meanwhile, since no mirror need run yet. If records expire from either log too early, the copy starts over.

const (
	// pagesPerStep is how many pages of edges a process copies between two waits for the region's log.
	pagesPerStep = 100
	// forwardSpan is how many records of a partition are forwarded between two such waits.
	forwardSpan = 20_000

	backfillNote = "backfill"
	talliesWork  = "views and shares"
)

// backfillState is the stored progress of a [backfill], apart from the checkpoints of its ranges.
type backfillState struct {
	// Round counts the attempts. It is 0 before the first.
	Round int
	// Needed has the offsets of the region's log at which the round began. The round replaces all records before them.
	Needed []int64
	// Forwarded has the offsets of the home region's log from which the region lacks the records.
	Forwarded []int64
	// Applying allows processes to apply the region's log. They must not while totals of views and shares are copied,
	// or once its servers can start.
	Applying bool
}

// backfill copies the views, shares and edges to a joining region.
type backfill struct {
	own, home *tier5.Stores
	runner    ranges.Runner
	backfillState
}

func loadBackfill(ctx context.Context, own, home *tier5.Stores, r ranges.Runner) (*backfill, error) {
	b := &backfill{own: own, home: home, runner: r}
	return b, readNote(ctx, own, backfillNote, &b.backfillState)
}

func (b *backfill) save(ctx context.Context) error {
	return writeNote(ctx, b.own, backfillNote, b.backfillState)
}

// nameOf returns the name of a work's checkpoint. That of the first round has no number.
func (b *backfill) nameOf(work string) string {
	if b.Round <= 1 {
		return work
	}
	return fmt.Sprintf("%s, round %d", work, b.Round)
}

// lead does the whole backfill, with the help of other instances if the runner has any.
func (b *backfill) lead(ctx context.Context) (tallies, edges int64, err error) {
	if err := b.begin(ctx); err != nil {
		return 0, 0, err
	}
	tallies, err = b.copyTallies(ctx)
	if err != nil {
		return 0, 0, err
	}
	b.Applying = true
	if err := b.save(ctx); err != nil {
		return 0, 0, err
	}
	edges, err = b.copyEdges(ctx)
	if err != nil {
		return 0, 0, err
	}
	return tallies, edges, b.stopApplying(ctx)
}

// help copies this instance's ranges.
func (b *backfill) help(ctx context.Context) error {
	_, err := b.copyTallies(ctx)
	if err == nil && b.Applying {
		_, err = b.copyEdges(ctx)
	}
	return err
}

// begin resumes the stored round, or begins a new one.
func (b *backfill) begin(ctx context.Context) error {
	if err := b.stopApplying(ctx); err != nil {
		return err
	}
	if b.Round == 0 {
		// An earlier release has not recorded which records its checkpoints depend on, so they are left behind.
		var earlier json.RawMessage
		if err := b.runner.Checkpoints.Load(ctx, b.runner.Prefix+talliesWork, &earlier); err != nil {
			return err
		}
		if earlier != nil {
			b.Round++
		}
	}

	ownLog, err1 := b.own.Log.Bounds(ctx)
	applied, err2 := appliedOffsets(ctx, b.own)
	homeLog, err3 := b.home.Log.Bounds(ctx)
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	if len(ownLog) != len(homeLog) {
		return likes.Errorf(likes.ErrInvalid, "the log of %s has %d partitions, and that of %s has %d; all regions need the same topic",
			b.home.Region, len(homeLog), b.own.Region, len(ownLog))
	}
	if b.Needed == nil || b.lostUnapplied(ownLog, applied) || b.lostUnforwarded(homeLog) {
		b.backfillState = backfillState{Round: b.Round + 1, Needed: endsOf(ownLog), Forwarded: endsOf(homeLog)}
	}

	// The copy must include all records that are not forwarded.
	if err := awaitApplied(ctx, b.home); err != nil {
		return err
	}
	return b.save(ctx)
}

// stopApplying returns once no process applies the region's log.
func (b *backfill) stopApplying(ctx context.Context) error {
	if b.Round == 0 {
		return nil
	}
	b.Applying = false
	if err := b.save(ctx); err != nil {
		return err
	}
	return awaitNoLeases(ctx, b.own)
}

func endsOf(log []store.LogBounds) []int64 {
	return tables.Map(log, func(b store.LogBounds) int64 { return b.End })
}

// lostUnapplied reports whether the region's log has lost records that it needs. Read applied after the bounds.
func (b *backfill) lostUnapplied(log []store.LogBounds, applied []int64) bool {
	if len(log) != len(b.Needed) {
		return true
	}
	for p := range log {
		if log[p].First > max(applied[p], b.Needed[p]) {
			return true
		}
	}
	return false
}

// lostUnforwarded reports whether the home region's log has lost records that were not forwarded.
func (b *backfill) lostUnforwarded(log []store.LogBounds) bool {
	return !slices.EqualFunc(log, b.Forwarded, func(b store.LogBounds, next int64) bool { return b.First <= next && next <= b.End })
}

func (b *backfill) expiredIn(s *tier5.Stores) error {
	return fmt.Errorf("records have expired from the log of %s before %s had them, so it has not joined; "+
		"raise kafka.retention and run the command again, which copies the likes anew", s.Region, b.own.Region)
}

func (b *backfill) copyTallies(ctx context.Context) (int64, error) {
	return copyAs(ctx, b.runner, b.nameOf(talliesWork), seedingSlots(b.own, b.home))
}

// copyEdges replays the home region's edges into the region's log, and applies that log meanwhile.
func (b *backfill) copyEdges(ctx context.Context) (rows int64, err error) {
	work := ranges.Edges("", b.home.Registers, scanPage, func(ctx context.Context, rs []store.SlotEdge) error {
		return replay(ctx, b.own, b.home.Region, rs)
	})
	if b.Round == 0 {
		return copyAs(ctx, b.runner, "edges", work)
	}

	a, err := b.startApplier(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, a.stop(context.WithoutCancel(ctx))) }()

	// The runner also calls Pace while it waits for other instances.
	paced := b.runner
	pages := 0
	paced.Pace = func(ctx context.Context, done, charged int) error {
		pages++
		if pages%pagesPerStep == 0 {
			if err := b.step(ctx, a); err != nil {
				return err
			}
		}
		return b.runner.Pace(ctx, done, charged)
	}
	rows, err = copyAs(ctx, paced, b.nameOf("edges"), work)
	if err != nil || b.runner.Helps {
		return rows, err
	}

	// The leading process catches up once more, and waits until the log is applied.
	if err := b.step(ctx, a); err != nil {
		return rows, err
	}
	return rows, a.awaitAll(ctx)
}

// step waits for the region's log. In the leading process, it also copies what has changed in the home region.
func (b *backfill) step(ctx context.Context, a *applier) error {
	if b.runner.Helps {
		var stored backfillState
		if err := readNote(ctx, b.own, backfillNote, &stored); err != nil {
			return err
		}
		if stored.Round != b.Round {
			return likes.Errorf(likes.ErrFenced, "the copy to %s has started over or ended", b.own.Region)
		}
		return a.keepUp(ctx)
	}

	if _, err := catalogCopier(b.own, b.home, tier5.Topology{}).Drain(ctx); err != nil {
		return err
	}

	// Forward the home region's log up to its current ends.
	log, err := b.home.Log.Bounds(ctx)
	if err != nil {
		return err
	}
	if b.lostUnforwarded(log) {
		return b.expiredIn(b.home)
	}
	ends := endsOf(log)
	for {
		if err := b.forward(ctx, ends); err != nil {
			return err
		}
		if err := a.keepUp(ctx); err != nil {
			return err
		}
		if slices.Equal(b.Forwarded, ends) {
			return nil
		}
	}
}

// forward copies up to forwardSpan records of each partition from the home region's log to the region's.
func (b *backfill) forward(ctx context.Context, ends []int64) error {
	var all errgroup.Group
	all.SetLimit(16)
	next := make([]int64, len(ends))
	for p, from := range b.Forwarded {
		next[p] = min(ends[p], from+forwardSpan)
		all.Go(func() error { return b.forwardPartition(ctx, p, from, next[p]) })
	}
	err := all.Wait()
	if errors.As(err, new(*store.OutOfLogError)) {
		return b.expiredIn(b.home)
	}
	if err != nil {
		return err
	}
	b.Forwarded = next
	return b.save(ctx)
}

// forwardPartition includes the records from third regions, which expire from their own logs too.
func (b *backfill) forwardPartition(ctx context.Context, partition int, from, to int64) error {
	var copies []store.Record
	err := mirror.Scan(ctx, b.home.Log, partition, from, to, func(r store.Record) error {
		origin := cmp.Or(r.Headers[store.Mirrored], b.home.Region)
		copies = append(copies, store.Record{
			Time: r.Time, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value), Headers: map[string]string{store.Mirrored: origin},
		})
		return nil
	})
	if err != nil {
		return err
	}
	for some := range slices.Chunk(copies, likes.MaxApply) {
		err := retry.Do(ctx, func() error {
			parts := []store.Part{{Partition: partition, Records: some}}
			b.own.Log.Append(ctx, parts)
			return parts[0].Err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
