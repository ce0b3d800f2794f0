// Package reconcile compares counters with their edges, and repairs those that differ.
//
// It is safe under concurrent writes; see [store.Auditor]. A counter and its edges are read in one snapshot. A
// repair adds the difference instead of setting a value, so concurrent changes are kept. The scan takes no locks,
// and is throttled.
//
// By default, a scan visits every counter once, in key order. Scanning only recently written counters would need a
// durable list of them, which would add a write to every like. It would also miss damage to idle counters, for
// example from manual SQL. To check only some counters, set Config.Keys.
package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Limits on a scan.
const (
	// DefaultPerSecond leaves most of a small database's capacity for user traffic. A
	// million counters take 50 s.
	DefaultPerSecond = 20_000
	// MaxPerSecond exceeds any store's speed, so it disables throttling.
	MaxPerSecond = 10_000_000
	// MaxKeys is the maximum length of [Config.Keys].
	MaxKeys = 1000

	// chunk is the number of counters per snapshot. Long snapshots make the store keep old row versions.
	chunk = 500
	// repairs is the maximum number of attempts to repair one counter. One attempt is enough unless something
	// corrupts the counter again.
	repairs = 3
)

// Votes finds and clears a user's conflicting votes on an item, such as both an upvote and a downvote. See
// writerules.Conflicts.
type Votes interface {
	Resolve(ctx context.Context, items []likes.Item, dryRun bool, pace func(context.Context, int) error) (int64, error)
}

type votesInSequence interface {
	ResolveInSequence(ctx context.Context, dryRun bool, pace func(context.Context, int) error) (int64, error)
}

// Config selects the counters to check and the action to take.
type Config struct {
	// Keys lists the counters to check. Empty means all.
	Keys []store.Key
	// Cache, if not nil, is compared with the database after the counters in Keys have been repaired. If Keys is
	// empty, the cache is not checked, because a full scan would raise false alarms. They occur at tiers that use
	// log offsets as versions, where a cache entry briefly looks wrong after a user is erased.
	Cache Cache
	// Uncache, if not nil, is called with Keys after a scan that may repair. It ends cached counts such as views, which
	// have no edges that would reveal an edit.
	Uncache func(context.Context, []store.Key) error
	// Votes, if not nil, checks the items in Keys for conflicting votes. It runs after the counters have been
	// compared.
	Votes Votes
	// IDs, if not nil, counts the likes without a text id at the end of a full scan.
	IDs IDScan
	// DryRun lists differences without repairing them.
	DryRun bool
	// MoreFollow means that the scan is one of a series, after which the caller calls [FinishRepairs].
	MoreFollow bool
	// PerSecond bounds how many counters are compared in a second, 1 to
	// MaxPerSecond.
	PerSecond int
	// RightAt is the start of the last full scan that left all counters correct, or zero if unknown.
	RightAt time.Time
	// Checkpoints, if not nil, lets a full scan that repairs go on where an earlier one stopped. Start overrides that choice.
	Checkpoints *Checkpoints
	Start       Start
	// Report, if not nil, receives the progress. Notify, if not nil, receives messages for the user.
	Report func(Status)
	Notify func(string)
}

// Validate returns ErrInvalid if a setting is out of range. The message names the setting.
func (c Config) Validate() error {
	if c.PerSecond < 1 || c.PerSecond > MaxPerSecond {
		return likes.Errorf(likes.ErrInvalid, "%d counters per second, want 1 to %d", c.PerSecond, MaxPerSecond)
	}
	if !slices.Contains([]Start{"", Resume, Restart}, c.Start) {
		return likes.Errorf(likes.ErrInvalid, "start %.20q, want %s or %s", c.Start, Resume, Restart)
	}
	if len(c.Keys) > MaxKeys {
		return likes.Errorf(likes.ErrInvalid, "%d counters, want at most %d", len(c.Keys), MaxKeys)
	}
	for _, k := range c.Keys {
		e := likes.Edge{Counter: k.Counter, Item: k.Item, User: 1}
		if err := e.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// Found describes a counter whose value differed from the number of its edges.
type Found struct {
	// Drift is the mismatch.
	store.Drift
	// Repaired is true if the counter matched its edges after the repair.
	Repaired bool
	// RightAt is when all counters were last known to be correct; see [Config.RightAt]. The drift arose after this
	// time.
	RightAt time.Time
}

// Difference returns the number of edges minus the counter.
func (f Found) Difference() int64 { return f.Edges - f.Stored }

// Summary holds a scan's totals.
type Summary struct {
	// Checked is the number of counters that were compared. Drifted is how many of them were wrong, and Repaired
	// is how many were fixed.
	Checked, Drifted, Repaired int64
	// Busy is the number of counters that changed too fast to be compared ([store.Audit]).
	Busy int64 `json:",omitempty"`
	// ExtraVotes is the number of votes that conflict with a later vote by the same user, such as an upvote followed
	// by a downvote. The earlier votes are cleared unless this is a dry run.
	ExtraVotes int64 `json:",omitempty"`
	// LostIDs is the number of likes whose user or item has no text id.
	LostIDs int64 `json:",omitempty"`
	// Magnitude is the sum of the absolute differences.
	Magnitude int64
	// Cache is the result of the cache check, if there was one.
	Cache Cached
}

// Walk is a scan that compares counters with their edges. It cannot be reused after Run.
type Walk struct {
	auditor  store.Auditor
	config   Config
	found    func(Found) error
	sum      Summary
	checked  atomic.Int64
	estimate atomic.Int64
	status   atomic.Pointer[Status]
	at       checkpoint
	saver    saver
	// scheduled leaves busy counters alone, since a second recount would exceed the budget.
	scheduled bool
	repairing time.Duration // the time spent on repairs
}

// New returns a scan that is ready to run, or ErrInvalid. The scan invokes the callback for each wrong counter,
// after any repair. It stops if the callback returns an error.
func New(a store.Auditor, c Config, found func(Found) error) (*Walk, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	w := &Walk{auditor: a, config: c, found: found}
	w.status.Store(&Status{Unit: stepUnits[stepCounters]})
	return w, nil
}

// Progress returns the number of counters compared so far, and an estimate of the total. The estimate is 0 if
// unknown. Progress may be called during Run.
func (w *Walk) Progress() (checked, estimate int64) { return w.checked.Load(), w.estimate.Load() }

// Status returns the progress of the current step. It may be called during Run.
func (w *Walk) Status() Status { return *w.status.Load() }

// Began returns, after Run, when the first counter was compared. For a resumed scan, an earlier one did that.
func (w *Walk) Began() time.Time { return w.at.Began }

func (w *Walk) report(s Status) {
	w.status.Store(&s)
	if w.config.Report != nil {
		w.config.Report(s)
	}
}

func (w *Walk) notify(format string, args ...any) {
	if w.config.Notify != nil {
		w.config.Notify(fmt.Sprintf(format, args...))
	}
}

// Run scans until it finishes, fails or the context ends. It always returns a summary. Completed repairs are not
// undone.
func (w *Walk) Run(ctx context.Context) (Summary, error) {
	w.at.Began = time.Now().UTC()
	run := w.runKeys
	if len(w.config.Keys) == 0 {
		run = w.runFull
	}
	err := run(ctx)
	if !w.config.MoreFollow {
		if failed := FinishRepairs(ctx, w.auditor); failed != nil {
			err = errors.Join(err, failed)
		}
	}
	if err := w.outdateCheckpoint(ctx); err != nil {
		w.notify("a resumed run may skip these differences, so repair them with --all --restart: %v", err)
	}
	return w.sum, err
}

func (w *Walk) runKeys(ctx context.Context) error {
	keys := w.config.Keys
	w.estimate.Store(int64(len(keys)))
	w.report(Status{Unit: stepUnits[stepCounters], Total: int64(len(keys))})
	var audit store.Audit
	err := retry.Do(ctx, func() (err error) {
		audit, err = w.auditKeys(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("compare counters: %w", err)
	}
	if err := w.handleAudit(ctx, &audit); err != nil {
		return err
	}
	if err := w.compareCache(ctx); err != nil {
		return err
	}
	w.uncache(ctx)
	return w.checkVotes(ctx, pace.New(w.config.PerSecond).Wait)
}

func (w *Walk) auditKeys(ctx context.Context) (store.Audit, error) {
	if !w.scheduled || !limitsTime(w.config.PerSecond) {
		return w.auditor.AuditItem(ctx, w.config.Keys)
	}
	limited, cancel := context.WithTimeout(ctx, recountTimeout)
	defer cancel()
	audit, err := w.auditor.AuditItem(limited, w.config.Keys)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return audit, errTooSlow
	}
	return audit, err
}

// handleAudit adds a page of compared counters to the summary, and repairs the wrong ones.
func (w *Walk) handleAudit(ctx context.Context, audit *store.Audit) error {
	if err := w.auditBusy(ctx, audit); err != nil {
		return fmt.Errorf("compare counters: %w", err)
	}
	w.sum.Checked += int64(audit.Checked)
	w.sum.Busy += int64(len(audit.Busy))
	w.checked.Store(w.sum.Checked)
	return w.handleDrifts(ctx, audit.Drifts)
}

func (w *Walk) checkVotes(ctx context.Context, pageRead func(context.Context, int) error) (err error) {
	if w.config.Votes == nil {
		return nil
	}
	var items []likes.Item
	for _, k := range w.config.Keys {
		if !slices.Contains(items, k.Item) {
			items = append(items, k.Item)
		}
	}
	if votes, ok := w.config.Votes.(votesInSequence); ok && w.readsAhead() {
		w.sum.ExtraVotes, err = votes.ResolveInSequence(ctx, w.config.DryRun, pageRead)
	} else {
		w.sum.ExtraVotes, err = w.config.Votes.Resolve(ctx, items, w.config.DryRun, pageRead)
	}
	if err != nil {
		return fmt.Errorf("check exclusive groups: %w", err)
	}
	return nil
}

// compareCache checks the cache. An outage is not an error; the summary counts the skipped entries.
func (w *Walk) compareCache(ctx context.Context) (err error) {
	if w.config.Cache == nil {
		return nil
	}
	w.sum.Cache, err = w.config.Cache.Compare(ctx, distinct(slices.Clone(w.config.Keys)), w.config.DryRun)
	if err != nil && !errors.Is(err, likes.ErrUnavailable) {
		return fmt.Errorf("compare the cache: %w", err)
	}
	return nil
}

// uncache only reports a failure, because the stored counters are right by now.
func (w *Walk) uncache(ctx context.Context) {
	if w.config.Uncache == nil || w.config.DryRun {
		return
	}
	if err := w.config.Uncache(ctx, w.config.Keys); err != nil {
		w.notify("the cache was not emptied, so views that were edited by SQL may show their old counts; if there are any, run this again: %v", err)
	}
}
