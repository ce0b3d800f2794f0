package tiers

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/changes"
	"likectl/pkg/store"
	"likectl/tiers/tier3"
	"likectl/tiers/tier4"
)

// startRecounters starts the repair of counts after lost commits. A process without an aggregator only reads its progress.
// Until it ends, the database's counts are marked stale.
func (t *Tier) startRecounters(ctx context.Context, s *tier4.Store, b *tier3.Backends) {
	if t.stores.shared(0) == nil {
		return
	}
	feed := &changes.Feed{Databases: []changes.Database{t.stores.Databases[0]}, Log: t.log}
	for n := range t.stores.Databases {
		r := &tier4.Recounter{
			Store:     s,
			Database:  n,
			Log:       t.log.With("database", n),
			Now:       b.Clock.Time,
			Lost:      func(ctx context.Context, since time.Time) error { return feed.ReportLoss(ctx, n, since) },
			Recounted: t.publishAgain,
		}
		b.Databases[n].Verified = r.Verified
		t.recounters = append(t.recounters, r)
		t.opened.Go(ctx, "recount", r.Run)
	}
}

// publishAgain queues counters to be copied to the global store, if there is one.
func (t *Tier) publishAgain(keys []store.Key) {
	writes := make([]store.Write, len(keys))
	for i, k := range keys {
		writes[i].Edge = store.CacheKeyOf(k)
	}
	t.Changes.Committed(writes)
}

// Recounts returns the log records that are left to recount after restarts and failovers, and the number of databases
// that need a full reconciliation. Both may be some seconds old.
func (t *Tier) Recounts() (left int64, incomplete int) {
	for _, r := range t.recounters {
		records, needsAll := r.Status()
		left += records
		if needsAll {
			incomplete++
		}
	}
	return left, incomplete
}

// Recounting asks the databases for a recount that has not ended, and describes it. It returns "" if there is none.
func (t *Tier) Recounting(ctx context.Context) (string, error) {
	for n := range t.recounters {
		state, err := t.stores.shared(n).Recount(ctx, t.cfg.Kafka.Topic)
		if err != nil {
			return "", err
		}
		if state.Left() > 0 {
			return fmt.Sprintf("database %d: %s", n, state.Progress()), nil
		}
	}
	return "", nil
}
