package metricsclient

// Signals extends a [View] with the figures needed by the dashboard and by tier recommendations.
type Signals struct {
	View
	// Tier is 0 for a server that does not report it.
	Tier int
	// Embedded is true if the database is SQLite.
	Embedded bool
	// CacheReads is the number of counts read per second, at tier 2 and above. CacheHits is how many of them a
	// cache served.
	CacheReads, CacheHits float64
	// LikesOnly is the rate of likes, excluding unlikes and saves. Repeats is the rate of likes that changed
	// nothing.
	LikesOnly, Repeats float64
	// RateLimited is the number of 429 responses per second.
	RateLimited float64
	// HotItems is the number of items above hot.threshold.
	HotItems float64
	// Drift is the share of wrong counters in the last full reconciliation.
	Drift float64
	// RecountLeft is the number of log records still to recount. RecountIncomplete is true if the log lacks some.
	RecountLeft       float64
	RecountIncomplete bool
	// Waiting is the number of requests that wait for their turn.
	Waiting float64
	// AppliedAge is how far the slowest database is behind the log, in seconds, according to the heartbeats.
	AppliedAge float64
	// ReplicaLag, ChangesLag and WebhookLag are in seconds.
	ReplicaLag, ChangesLag, WebhookLag float64
	// MirrorLag is the replication lag in seconds, and Diverged is the number of counters that differ. Both are
	// keyed by the other region's name. Only aggregators at tier 5 report them.
	MirrorLag, Diverged map[string]float64
}

// SignalsBetween is like [Between], but returns [Signals].
func SignalsBetween(old, now *Reading) Signals {
	all := func(labels) bool { return true }
	period := max(now.at.Sub(old.at).Seconds(), 1e-6)
	rate := func(name string, choose func(labels) bool) float64 { return now.increase(old, name, choose) / period }
	counts := func(l labels) bool { return l["kind"] == "counters" }
	like := func(l labels) bool { return l["operation"] == "like" }
	_, embedded := now.byLabel(backendUp, "backend")["sqlite"]

	return Signals{
		View:              Between(old, now),
		Tier:              int(now.total("likectl_tier", all)),
		Embedded:          embedded,
		CacheReads:        rate("likectl_cache_reads_total", counts),
		CacheHits:         rate("likectl_cache_reads_total", func(l labels) bool { return counts(l) && (l["result"] == "near" || l["result"] == "hit") }),
		LikesOnly:         rate(outcomes, like),
		Repeats:           rate(outcomes, func(l labels) bool { return like(l) && l["outcome"] == "unchanged" }),
		RateLimited:       rate("likectl_rate_limited_total", all),
		HotItems:          now.total("likectl_hot_items", all),
		Drift:             now.total("likectl_drift_ratio", all),
		RecountLeft:       now.total("likectl_recount_records", all),
		RecountIncomplete: now.total("likectl_recount_incomplete", all) > 0,
		Waiting:           now.total("likectl_waiting_requests", all),
		AppliedAge:        now.total("likectl_log_applied_age_seconds", all),
		ReplicaLag:        now.total("likectl_replica_lag_seconds", all),
		ChangesLag:        now.total("likectl_changes_lag_seconds", all),
		WebhookLag:        now.total("likectl_webhook_lag_seconds", all),
		MirrorLag:         now.byLabel("likectl_mirror_lag_seconds", "from"),
		Diverged:          now.byLabel("likectl_diverged_counters", "peer"),
	}
}
