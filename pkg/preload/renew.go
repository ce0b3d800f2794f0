package preload

import (
	"context"
	"slices"

	"likectl/pkg/internal/records"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// renewalBatch keeps a statement at a few milliseconds.
const renewalBatch = 250

// Renew reads the records that are in use again before they expire, so that no request has to. It runs until the
// context ends.
func (l *Loader) Renew(ctx context.Context) {
	for shard := 0; l != nil && retry.Sleep(ctx, records.Sweep/records.Shards) == nil; shard = (shard + 1) % records.Shards {
		for due := range slices.Chunk(l.cfg.Records.Renewable(shard), renewalBatch) {
			if l.usable() {
				_ = l.read(ctx, l.renewals(due), nil) // after an error, requests read what they need
			}
		}
	}
}

func (l *Loader) renewals(due []records.Entry) (wants []want) {
	var counters []likes.Counter
	if cached, ok := l.cfg.Counts.(Cached); ok {
		counts, _ := cached.Near()
		counters = counts.Counters()
	}
	for _, counter := range counters {
		wants = append(wants, want{counter: counter})
	}
	for i := range due {
		e := &due[i]
		wants = append(wants, want{item: e.Item, whole: true, key: e.Name.Digest != 0, facts: e.Facts.Cached, counts: e.Counts.Seen != 0 && counters != nil})
	}
	return wants
}
