package server

import (
	"context"
	"slices"
	"time"

	"likectl/cmd/internal/service"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/api/tracing"
	"likectl/pkg/base/batch"
	"likectl/pkg/base/breaker"
	"likectl/pkg/serving/hot"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/tiers/tier2"
	"likectl/tiers/tier3"
)

// openHooks sets the callbacks through which the tier reports to the metrics and to the tracker of hot items.
func (s *Server) openHooks() (err error) {
	m, hooks := s.metrics, &s.host.Hooks
	if s.hot, err = hot.New(batch.FewestLanes); err != nil {
		return err
	}
	m.Gauge("likectl_hot_items", "Items with more writes per second than hot.threshold, over the last 10 seconds.", func() float64 {
		return float64(s.hot.Above(float64(s.cfg.Hot.Threshold), hot.Sudden))
	})
	hooks.Hooks = tier2.Hooks{
		Hooks:        writepath.Hooks{Flushed: m.Flushed, Forgot: m.Forgot, Wrote: s.hot.Wrote, Answered: m.Answered},
		Read:         func(kind string, from tier2.Reads) { countReads(m, kind, from) },
		CacheWritten: m.CacheTold, Drained: m.CacheDrained, Spooled: m.Spooled, Replayed: m.Replayed, Degraded: m.ReadsDegraded,
	}
	hooks.Instance = tier3.Hooks{
		Flushed: m.Flushed, Answered: m.Answered, Spooled: m.Spooled, Replayed: m.Replayed, Noted: m.LogNoted, Watched: m.LogWatched,
		Read: func(kind string, from tier3.Reads) { countReads(m, kind, tier2.Reads(from)) }, Degraded: m.ReadsDegraded,
	}
	hooks.Aggregator = tier3.AggregatorHooks{
		Window: func(cluster int, w tier3.WindowStats, took time.Duration, err error) {
			m.LogWindow(cluster, w.Events, w.Applied, took, err)
		},
		Published:  m.LogPublished,
		Drained:    func(_, rows int, took time.Duration, err error) { m.CacheDrained(rows, took, err) },
		DeadLetter: func(_, _ int, _ int64, _, err error) { m.LogDeadLetter(err) },
		OutOfLog:   func(_ int, what *store.OutOfLogError) { m.LogOutOf(what.From >= what.First) },
	}
	hooks.Looked, hooks.Resharded = m.EdgesLooked, m.Resharded
	return nil
}

// openTraces starts the trace exporter, if tracing is configured.
func (s *Server) openTraces(ctx context.Context) error {
	c, on := s.cfg.Telemetry.Tracing(telemetry.ReadBuild().Version, s.log)
	if !on {
		return nil
	}
	traces, err := tracing.Open(ctx, c)
	if err == nil {
		s.opened.Push("traces", traces.Close)
		s.host.Hooks.Waited, s.host.Hooks.Instance.Waited, s.tracer = traces.Waited, traces.Waited, traces.Tracer()
	}
	return err
}

// countReads adds the reads of one call to the cache metrics, by result.
func countReads(m *telemetry.Metrics, kind string, from tier2.Reads) {
	m.CacheRead(kind, "near", from.Local)
	m.CacheRead(kind, "hit", from.Hit)
	m.CacheRead(kind, "miss", from.Miss)
	m.CacheRead(kind, "stale", from.Stale)
	m.CacheRead(kind, "failed", from.Failed)
}

// gauges registers the gauges for lag and queue lengths.
func gauges(m *telemetry.Metrics, tier func() *service.Assembly) {
	// The log and the lanes.
	behind := func(of func(tier3.Behind) float64) func() float64 {
		return func() (worst float64) {
			a := tier()
			if a.Tier.Behind == nil {
				return 0
			}
			for _, b := range a.Tier.Behind() {
				worst = max(worst, of(b))
			}
			return worst
		}
	}
	m.Gauge("likectl_log_lag_records", "Unapplied log records of the database that is furthest behind.",
		behind(func(b tier3.Behind) float64 { return float64(b.Records) }))
	m.Gauge("likectl_log_lag_seconds", "Age of the oldest unapplied log record, or how long the aggregator has been stalled.",
		behind(func(b tier3.Behind) float64 { return b.Oldest.Seconds() }))
	m.Gauge("likectl_log_applied_age_seconds", "How far the slowest database is behind the log, according to the aggregators' heartbeats.", func() float64 {
		return appliedAge(tier()).Seconds()
	})
	m.Gauge("likectl_lanes", "Lanes that likes may use now, in the database with the most.", func() float64 {
		return float64(tier().Tier.Lanes())
	})

	// Redis and Postgres.
	m.Gauge("likectl_cache_backlog_seconds", "While Redis is down, the age of the oldest row in cache_dirty.", func() float64 {
		return cacheBacklog(tier()).Seconds()
	})
	m.Gauge("likectl_replica_lag_seconds", "Age of the last commit that the replica has replayed; it also grows while nothing is written.", func() float64 {
		return tier().Tier.ReplicaLag().Seconds()
	})
	m.Gauge("likectl_oldest_snapshot_seconds", "How long a transaction or a replica has kept Postgres from removing old row versions.", func() float64 {
		return tier().Tier.OldestSnapshot().Seconds()
	})

	// This instance.
	m.Gauge("likectl_instance_lease_seconds", "Time left on the lease of this instance's id.", func() float64 {
		a := tier()
		if a.Tier.Held == nil {
			return 0
		}
		return a.Tier.Held().Seconds()
	})
	m.Gauge("likectl_queued_operations", "Operations that wait for a transaction.", func() float64 { return float64(tier().Tier.Queued()) })
	m.Gauge("likectl_sharded_counters", "Hot counters that have shards, as this aggregator last saw them.", func() float64 {
		a := tier()
		if a.Tier.Sharded == nil {
			return 0
		}
		return float64(a.Tier.Sharded())
	})

	// Recounts after a restart or failover.
	m.Gauge("likectl_recount_records", "Log records whose counters are still to be recounted after a restart or failover of Postgres.", func() float64 {
		left, _ := tier().Tier.Recounts()
		return float64(left)
	})
	m.Gauge("likectl_recount_incomplete", "Databases whose counts may be wrong because the log lacks records for their recount.", func() float64 {
		_, incomplete := tier().Tier.Recounts()
		return float64(incomplete)
	})

	// Bloom filters.
	filter := func() (keys, bytes int64) {
		a := tier()
		if a.Tier.FilterSize == nil {
			return 0, 0
		}
		return a.Tier.FilterSize()
	}
	m.Gauge("likectl_filter_edges", "Edges in the service's Bloom filters.", func() float64 {
		keys, _ := filter()
		return float64(keys)
	})
	m.Gauge("likectl_filter_bytes", "Size of the service's Bloom filters; 0 while one is missing.", func() float64 {
		_, bytes := filter()
		return float64(bytes)
	})
}

// cacheBacklog returns the age of the oldest change that waits for Redis to come back. It asks the database, because the
// repair passes that count such changes do not run during the outage.
func cacheBacklog(a *service.Assembly) time.Duration {
	if !slices.ContainsFunc(a.Tier.Backends, func(b *breaker.Backend) bool { return b.Name() == "redis" && !b.Up() }) {
		return 0
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) //nolint:forbidigo // a gauge has no context
	defer cancel()
	_, oldest, _ := a.Stores.All.DirtyRows(ctx, 1) // another alert reports a database that is down
	return oldest
}

func (s *Server) feedGauges() {
	s.metrics.Gauge("likectl_changes_lag_seconds", "How long the change feed or the top lists have been behind, if this instance keeps them.",
		func() float64 { lag, _ := s.host.Serving().Feed.Lag(); return lag.Seconds() })
	s.metrics.Gauge("likectl_webhook_lag_seconds", "Age of the oldest change that a webhook of this instance has not accepted.",
		func() float64 { _, lag := s.host.Serving().Feed.Lag(); return lag.Seconds() })
}

// appliedAge returns the age of the databases' progress through the log. It is 0 if there is no log, or if that is unknown.
func appliedAge(a *service.Assembly) time.Duration {
	if a.Tier.Applied == nil {
		return 0
	}
	applied := a.Tier.Applied()
	if applied.IsZero() {
		return 0
	}
	return max(time.Since(applied), 0)
}
