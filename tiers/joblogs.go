package tiers

import (
	"context"
	"errors"
	"sync"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/tiers/tier2"
	"likectl/tiers/tier3"
)

// withJobLogs makes the aggregator's periodic jobs log their first failure and their recovery. It leaves heartbeats
// to the cache's circuit breaker, because single ones often time out on a busy machine.
func (t *Tier) withJobLogs(ctx context.Context, next tier3.AggregatorHooks) tier3.AggregatorHooks {
	leases := t.jobPerDatabase(ctx, "leases of partitions", "leases of partitions were not renewed; retrying")
	repairs := t.cacheRepairJob(ctx)
	h := next
	h.Leased = func(database, shares int, err error) {
		leases(database, err)
		if next.Leased != nil {
			next.Leased(database, shares, err)
		}
	}
	h.Drained = func(database, rows int, took time.Duration, err error) {
		repairs(database, err)
		if next.Drained != nil {
			next.Drained(database, rows, took, err)
		}
	}
	return h
}

// withRepairLog is like withJobLogs for tier 2, where each instance repairs the cache.
func (t *Tier) withRepairLog(ctx context.Context, next tier2.Hooks) tier2.Hooks {
	repairs := t.cacheRepairJob(ctx)
	h := next
	h.Drained = func(rows int, took time.Duration, err error) {
		repairs(0, err)
		if next.Drained != nil {
			next.Drained(rows, took, err)
		}
	}
	return h
}

func (t *Tier) cacheRepairJob(ctx context.Context) func(database int, err error) {
	return t.jobPerDatabase(ctx, "cache repair", "outdated cache entries were not repaired; retrying")
}

// jobPerDatabase returns a function that reports a step's result. It is safe for concurrent use.
func (t *Tier) jobPerDatabase(ctx context.Context, name, warning string) func(database int, err error) {
	ctx = context.WithoutCancel(ctx) // the job outlives ctx
	var mu sync.Mutex
	jobs := map[int]*lifecycle.Job{}
	return func(database int, err error) {
		if errors.Is(err, context.Canceled) { // the tier is closing
			return
		}
		mu.Lock()
		defer mu.Unlock()
		if jobs[database] == nil {
			jobs[database] = &lifecycle.Job{Name: name, Warning: warning, Log: t.log.With("database", database)}
		}
		jobs[database].Report(ctx, err)
	}
}
