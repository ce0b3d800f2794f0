package reconcile

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// step is one pass of a full scan. Checkpoints store its number.
type step uint8

const (
	stepCounters step = iota
	stepUncounted
	stepVotes
	stepIDs
	steps
)

var stepUnits = [steps]string{"counters", "partitions searched for lost counters", "votes", "likes checked for text ids"}

const (
	// likesPerCounter is how many likes count as one counter against [Config.PerSecond] while their ids are checked.
	likesPerCounter = 10
	// longScan is the duration from which a scan announces its size.
	longScan = 5 * time.Second
)

// Status is the progress of a scan's current step. It leaves out the work of an earlier scan that this one resumes.
type Status struct {
	// Unit names what is counted, in the plural. Each step has its own.
	Unit string `json:"unit"`
	// Total is an estimate, or 0 if unknown.
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
}

// twoPassAuditor is an auditor whose scan first checks the counters, and then searches the edges for items without one.
type twoPassAuditor interface {
	InSecondPass(position store.Key) bool
	EstimateSecondPass(ctx context.Context) (int64, error)
}

// fullScan is the part of a [Walk] that covers the whole store.
type fullScan struct {
	*Walk
	pacer *pace.Pacer
	ids   LostIDs
	edges store.Walker
	left  [steps]int64 // estimated work of each step, for this scan
}

func (w *Walk) runFull(ctx context.Context) error {
	if err := w.resume(ctx); err != nil {
		return fmt.Errorf("look for an unfinished run: %w", err)
	}
	w.checked.Store(w.sum.Checked)
	f := &fullScan{Walk: w, pacer: pace.New(w.config.PerSecond)}
	if err := f.run(ctx); err != nil {
		w.saveCheckpoint(ctx)
		return err
	}
	w.uncache(ctx)
	if err := w.recordFullScan(ctx); err != nil {
		return err
	}
	return w.clearCheckpoint(ctx)
}

func (f *fullScan) run(ctx context.Context) (err error) {
	if f.config.IDs != nil {
		f.ids, f.edges, err = f.config.IDs(ctx)
	}
	if err != nil {
		return fmt.Errorf("check text ids: %w", err)
	}
	f.estimateWork(ctx)
	if err := f.compareCounters(ctx); err != nil {
		return err
	}
	if f.config.Cache != nil {
		f.sum.Cache.Skipped = int(f.sum.Checked)
	}
	if err := f.resolveVotes(ctx); err != nil {
		return err
	}
	return f.checkIDs(ctx)
}

// estimateWork serves only the display, so it ignores errors.
func (f *fullScan) estimateWork(ctx context.Context) {
	f.left[stepCounters], _ = f.auditor.Estimate(ctx)
	f.estimate.Store(f.left[stepCounters])
	if a, ok := f.auditor.(twoPassAuditor); ok {
		f.left[stepUncounted], _ = a.EstimateSecondPass(ctx)
	}
	if f.ids.Text.Any() {
		f.left[stepIDs], _ = f.edges.EstimateEdges(ctx, 0)
	}
	clear(f.left[:f.at.Step])
	f.left[f.at.Step] = max(0, f.left[f.at.Step]-f.at.Done)
	f.report(Status{Unit: stepUnits[f.at.Step], Total: f.left[f.at.Step]})

	paced := f.left[stepCounters] + f.left[stepIDs]/likesPerCounter
	least := time.Duration(paced/int64(f.config.PerSecond)) * time.Second
	if least < longScan {
		return
	}
	text := fmt.Sprintf("at --max-rate %d this takes %v or more, for about", f.config.PerSecond, least)
	for s, n := range f.left {
		if n > 0 {
			text += fmt.Sprintf("\n  %d %s", n, stepUnits[s])
		}
	}
	f.notify("%s", text)
}

// enter moves on to a step, unless the scan is already there or beyond.
func (f *fullScan) enter(s step) {
	if f.at.Step < s {
		f.at.Step = s
		f.at.Done = 0
	}
}

// advance records n units of the current step's work as complete.
func (f *fullScan) advance(ctx context.Context, n int) {
	status := f.Status()
	if unit := stepUnits[f.at.Step]; status.Unit != unit {
		status = Status{Unit: unit, Total: f.left[f.at.Step]}
	}
	status.Done += int64(n)
	f.report(status)
	f.at.Done += int64(n)
	f.pageDone(ctx)
}

// readsAhead is false if the user has lowered the rate, because a read of a whole table cannot be paced.
func (w *Walk) readsAhead() bool {
	return len(w.config.Keys) == 0 && w.config.PerSecond >= DefaultPerSecond
}

func (f *fullScan) readAhead(ctx context.Context, db any) store.EdgeScan {
	if !f.readsAhead() {
		return nil
	}
	return store.BeginScan(ctx, db, 0)
}

func (f *fullScan) compareCounters(ctx context.Context) error {
	twoPass, _ := f.auditor.(twoPassAuditor)
	nextPage := f.auditor.Audit
	if scan := f.readAhead(ctx, f.auditor); scan != nil {
		defer scan.Close()
		nextPage = scan.Audit
	}

	for size := chunk; f.at.Step < stepVotes; size = min(chunk, 2*size) {
		var audit store.Audit
		err := retry.Do(ctx, func() (err error) {
			audit, err = nextPage(ctx, f.at.Key, size)
			if err != nil { // the items may have too many edges to count within the timeout
				size = max(1, size/4)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("compare counters: %w", err)
		}
		if err := f.handleAudit(ctx, &audit); err != nil {
			return err
		}

		if audit.Next == (store.Key{}) {
			f.enter(stepVotes)
			f.pageDone(ctx)
			return nil
		}
		f.at.Key = audit.Next
		if f.at.Step == stepUncounted {
			f.advance(ctx, size)
		} else {
			f.advance(ctx, audit.Checked)
		}
		if twoPass != nil && twoPass.InSecondPass(audit.Next) {
			f.enter(stepUncounted)
		}

		if err := f.pacer.Wait(ctx, audit.Checked); err != nil {
			return err
		}
	}
	return nil
}

// resolveVotes has no position, so a resumed scan repeats the whole step.
func (f *fullScan) resolveVotes(ctx context.Context) error {
	if f.at.Step > stepVotes {
		return nil
	}
	return f.checkVotes(ctx, func(ctx context.Context, n int) error {
		f.advance(ctx, n)
		return f.pacer.Wait(ctx, n)
	})
}

func (f *fullScan) checkIDs(ctx context.Context) error {
	if !f.ids.Text.Any() {
		return nil
	}
	f.enter(stepIDs)
	f.pageDone(ctx)
	check := idCheck{LostIDs: f.ids, walk: f.edges.WalkEdges, named: map[int64]bool{}}
	if scan := f.readAhead(ctx, f.edges); scan != nil {
		defer scan.Close()
		check.walk = scan.WalkEdges
	}
	for {
		page, lost, err := check.page(ctx, f.at.Edge)
		if err != nil {
			return fmt.Errorf("check text ids: %w", err)
		}
		f.sum.LostIDs += lost
		if page.Next == (likes.Edge{}) {
			return nil
		}
		f.at.Edge = page.Next
		f.advance(ctx, len(page.Members))
		if err := f.pacer.Wait(ctx, len(page.Members)/likesPerCounter); err != nil {
			return err
		}
	}
}
