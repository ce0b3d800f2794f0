package preload

import (
	"context"
	"slices"
	"strconv"
	"time"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/cache/records"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// renewalBatch keeps a statement at a few milliseconds.
const renewalBatch = 250

// Renew reads the records that are in use again before they expire, so that no request has to. It runs until the
// context ends.
func (l *Loader) Renew(ctx context.Context) {
	if l == nil {
		return
	}
	// A shard may have no due items in the database that is down, so each database fails and recovers by itself.
	jobs := make([]lifecycle.Job, len(l.cfg.Sources))
	for n := range jobs {
		jobs[n] = lifecycle.Job{
			Name:    "renewal of items in database " + strconv.Itoa(n),
			Warning: "cached items are not renewed; requests read them when they expire",
			Log:     l.cfg.Log,
		}
	}
	for shard := 0; ; shard = (shard + 1) % records.Shards {
		l.cfg.Records.SetMaxAge(l.maxAge())
		if err := retry.Sleep(ctx, records.Sweep/records.Shards); err != nil {
			return
		}
		for due := range slices.Chunk(l.cfg.Records.Renewable(shard), renewalBatch) {
			b := l.newBatch(l.renewals(due))
			b.run(ctx, Database.readPrimary)
			b.report(ctx, jobs)
		}
	}
}

// report passes the result of each statement to the job of its database.
func (b *batch) report(ctx context.Context, jobs []lifecycle.Job) {
	for n := range b.statements {
		if s := &b.statements[n]; !s.empty() {
			jobs[n].Report(ctx, s.err)
		}
	}
}

func (l *Loader) maxAge() time.Duration {
	if l.cfg.Journaled != nil && l.cfg.Journaled() {
		return records.LongAge
	}
	return journal.MaxAge
}

func (l *Loader) renewals(due []records.Entry) (wants []Want) {
	var counters []likes.Counter
	if l.cfg.Counts != nil {
		counts, _ := l.cfg.Counts.LocalCache()
		counters = counts.Counters()
	}
	for _, counter := range counters {
		wants = append(wants, Want{Counter: counter})
	}
	for i := range due {
		e := &due[i]
		wants = append(wants, Want{
			Item:      e.Item,
			Whole:     true,
			Facts:     e.Facts.Cached,
			Counts:    e.Counts.Seen != 0 && counters != nil,
			renewName: e.Name.Digest != 0,
		})
	}
	return wants
}
