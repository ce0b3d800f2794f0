// Package changes is the change feed: one ordered list of likes and unlikes, at every tier.
//
// The transaction that applies a write also adds it to the database's outbox (pkg/store/sqlstore/outbox). A job called the
// sequencer moves committed writes from the outboxes to pages in the first database, and gives each write a position.
// The API, the webhooks and the top lists read only those pages, so they cannot slow a write down.
//
// All background work runs as a [Job]. A job saves its progress and its results in one transaction.
package changes

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/clock"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// Database is one of a service's SQL databases.
type Database interface {
	outbox.Store
	outbox.ListReader
	Tables() tables.Store
	HashUser(likes.UserID) store.UserHash
}

// Feed is one process's access to the feed. It must not be copied.
type Feed struct {
	Databases []Database
	// Registers reports whether a new feed should take its entries from tier 4's edge store, rather than from the SQL
	// tables that the lower tiers use.
	Registers func() bool
	// Instance is the name under which this process holds leases. Alone is true if no other process can open the store.
	Instance  string
	Alone     bool
	Retention time.Duration
	Log       *slog.Logger
	// EndFile, if set, is a file beside an embedded database. It reveals that files were restored from a copy.
	EndFile string
	// WitnessFile, if set, is the same for a database on Postgres. Each instance has its own.
	WitnessFile string
	// Worker is set if this process serves no readers. It never expires their cursors for the lack of a witness file.
	Worker bool

	Edges store.Edges
	// StartingTotals maps a counter, such as likes, to a second counter that holds the totals imported from another
	// system. The feed reports the sum of the two.
	StartingTotals map[likes.Counter]likes.Counter
	Catalog        visibility.Source
	IDs            ids.Codec
	Types          likes.ItemTypes

	behind sync.Map               // maps a job's id to the time of its oldest pending work
	seen   atomic.Pointer[Cursor] // the end of the feed when this process last read it

	savedEnd Cursor       // the end in EndFile or WitnessFile
	unsaved  bool         // the last attempt to save it has failed
	expired  atomic.Bool  // this process has expired the cursors
	epoch    atomic.Int64 // the first database's epoch when this process last read it
	timeline atomic.Int64 // the first database's timeline when this process last read it
	process  atomic.Int64 // a random id of this process
	outboxes sync.Map     // maps a database's number to its [outbox.Reader]
	leases   sync.Map     // maps a job's id to the lease that RunOnce last saw
	steady   clock.Steady
}

// pollEvery is how often idle jobs check for changes.
const pollEvery = 200 * time.Millisecond

// Record makes every database copy its writes to its outbox.
func (f *Feed) Record(ctx context.Context) error {
	for n, db := range f.Databases {
		if err := db.Record(ctx, true, false); err != nil {
			return fmt.Errorf("start the change feed in database %d: %w", n, err)
		}
	}
	return f.recordTotals(ctx)
}

// gapNote is the key of a flag in the first database. The flag is set when the feed is removed, or is lost in a
// restore. Webhooks that start afterwards warn their receivers that changes may be missing.
const gapNote = "feed gap"

// Remove stops recording, and deletes the feed and the top lists.
func (f *Feed) Remove(ctx context.Context) error {
	if err := f.Databases[0].Tables().SetNote(ctx, gapNote, "yes"); err != nil {
		return err
	}
	if f.Alone {
		if err := f.shrink(ctx); err != nil {
			return err
		}
	}
	for n := len(f.Databases) - 1; n >= 0; n-- { // database 0 goes last: while it records, a failed removal is retried
		if err := f.Databases[n].Record(ctx, false, false); err != nil {
			return err
		}
	}
	return nil
}

// shrink empties the large tables step by step, because SQLite cannot truncate them. If it is interrupted, the feed
// looks trimmed, and the top lists look as if they were never filled.
func (f *Feed) shrink(ctx context.Context) error {
	j, err := LoadJob[struct{}](ctx, f, TopJob)
	if err != nil {
		return err
	}
	return j.Empty(ctx, tables.ChangePages, tables.TopBuckets, tables.TopSums)
}

// Run maintains the feed and sends it to the webhooks until the context ends.
func (f *Feed) Run(ctx context.Context, hooks []Webhook) {
	var jobs sync.WaitGroup
	defer jobs.Wait()
	restarts := &restartWatch{feed: f, witnessed: f.loadWitness()}
	start := lifecycle.Job{
		Name:    "start of the change feed",
		Warning: "the change feed has not started yet, and is retried",
		Log:     f.Log,
		Every:   time.Second,
		AtOnce:  true,
	}
	start.Run(ctx, func(ctx context.Context) error {
		// This also creates a missing feed, so that the jobs do not race to create it.
		if err := f.checkEndFile(ctx); err != nil && f.EndFile != "" {
			return err
		}
		return lifecycle.ErrDone
	})
	if ctx.Err() != nil {
		return
	}
	for _, h := range hooks {
		// Set a new webhook's cursor before any more entries enter the feed. If this fails, the webhook's job retries.
		_ = RunOnce(ctx, f, h.job(), startAtEnd)
		jobs.Go(func() { RunJob(ctx, f, h.job(), "webhook "+h.host(), h.deliver) })
	}
	jobs.Go(func() { RunJob(ctx, f, cleanerJob, "change feed cleanup", f.clean) })
	jobs.Go(func() { f.watch(ctx, restarts) })
	RunJob(ctx, f, sequencerJob, "change feed", f.sequence)
}

// Settle moves all outbox rows to the feed, and anonymizes the entries of erased users. It skips either step if a
// server is already running that job.
func (f *Feed) Settle(ctx context.Context) error {
	if on, err := f.Databases[0].Recording(ctx); !on {
		return err
	}
	err := RunOnce(ctx, f, sequencerJob, func(ctx context.Context, j *Job[head]) error {
		// Run two passes. The first pass copies outbox rows to the feed, but deletes them only from the first database.
		// The second pass deletes them from the other databases.
		if err := f.catchUp(ctx, j); err != nil {
			return err
		}
		return f.catchUp(ctx, j)
	})
	if err != nil {
		return err
	}
	return RunOnce(ctx, f, cleanerJob, f.scrubNow)
}

// unusedFor is how long a feed must be unused before it is removed. The delay lets the feed survive a rolling restart,
// or a short run with the wrong configuration.
const unusedFor = 10 * time.Minute

// RemoveIfUnused runs on servers that have the feed disabled. It removes the feed if no other instance maintains it.
// Otherwise writes would keep adding rows to the outboxes, and nothing would delete those rows.
func (f *Feed) RemoveIfUnused(ctx context.Context) {
	var last *string
	job := lifecycle.Job{
		Name:    "unused change feed",
		Warning: "could not check for an unused change feed, or delete it; this is retried",
		Log:     f.Log,
		Every:   unusedFor,
		AtOnce:  true,
	}
	job.Run(ctx, func(ctx context.Context) error {
		var lease []byte
		on, err := f.Databases[0].Recording(ctx)
		if on {
			lease, err = outbox.Get(ctx, f.Databases[0], tables.ChangeJobs, sequencerJob)
		}
		switch {
		case err != nil || !on:
			last = nil
		case last == nil || *last != string(lease):
			last = new(string(lease))
			f.Log.Warn("the store has a change feed, but changes.enabled and top.enabled are off here; it is deleted unless another instance uses it", "in", unusedFor)
		default:
			f.Log.Warn("deleting the unused change feed and top lists")
			return f.Remove(ctx)
		}
		return err
	})
}

// Sync waits until the feed contains every write that committed before the call. It returns the end of the feed.
func (f *Feed) Sync(ctx context.Context) (Cursor, error) {
	if err := f.Record(ctx); err != nil {
		return Cursor{}, err
	}
	for _, db := range f.Databases {
		if err := outbox.Drain(ctx, db, context.Context.Err); err != nil {
			return Cursor{}, err
		}
	}
	h, err := f.head(ctx)
	return h.End, err
}

// Lag returns how far behind this instance's jobs are. The first result covers the feed and the top
// lists. The second covers the webhooks.
func (f *Feed) Lag() (feed, webhooks time.Duration) {
	for job, since := range f.behind.Range {
		id, _ := job.(int64)
		if at, _ := since.(time.Time); id < firstWebhookJob {
			feed = max(feed, time.Since(at))
		} else {
			webhooks = max(webhooks, time.Since(at))
		}
	}
	return feed, webhooks
}
