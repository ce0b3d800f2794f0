package preload

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/internal/records"
	"likectl/pkg/journal"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// renewalBatch keeps a statement at a few milliseconds.
const renewalBatch = 250

// Renew reads the records that are in use again before they expire, so that no request has to. It runs until the
// context ends.
func (l *Loader) Renew(ctx context.Context) {
	if l == nil {
		return
	}
	for shard := 0; ; shard = (shard + 1) % records.Shards {
		l.cfg.Records.SetMaxAge(l.maxAge())
		if err := retry.Sleep(ctx, records.Sweep/records.Shards); err != nil {
			return
		}
		for due := range slices.Chunk(l.cfg.Records.Renewable(shard), renewalBatch) {
			if !l.off() {
				l.newBatch(l.renewals(due)).run(ctx, Database.readPrimary) // after an error, requests read what they need
			}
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
	if cached, ok := l.cfg.Counts.(Cached); ok {
		counts, _ := cached.Near()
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
