package metricsclient

import (
	"math"
	"strings"
	"time"
)

// Metric names, as exported by the server.
const (
	requests       = "likectl_http_request_duration_seconds"
	operations     = "likectl_commit_operations"
	outcomes       = "likectl_operations_total"
	commits        = "likectl_commit_duration_seconds"
	failures       = "likectl_commit_failures_total"
	queued         = "likectl_queued_operations"
	mode           = "likectl_mode"
	backendUp      = "likectl_backend_up"
	spooled        = "likectl_spool_operations"
	events         = "likectl_window_events"
	windows        = "likectl_window_duration_seconds"
	windowFailures = "likectl_window_failures_total"
	behind         = "likectl_log_lag_records"
	behindFor      = "likectl_log_lag_seconds"
	heartbeatAge   = "likectl_cache_told_age_seconds"
)

// appends is the value of the "kind" label for appends to the log. These are not counted as transactions.
const appends = "append"

// Latency holds quantiles in milliseconds. They are nil if there were no requests.
type Latency struct {
	P50 *float64 `json:"p50_ms"`
	P99 *float64 `json:"p99_ms"`
}

// View holds the activity between two readings. Rates are per second.
type View struct {
	At      time.Time `json:"at"`
	Seconds float64   `json:"seconds"`
	// Likes is the rate of likes and other reactions that were acknowledged. Unlikes is the rate at which they were taken back,
	// without requests that are known to have changed nothing. Replays is the rate of imported operations.
	Likes   float64 `json:"likes_per_s"`
	Unlikes float64 `json:"unlikes_per_s"`
	Replays float64 `json:"replays_per_s"`
	// Writes and Reads are the rates of API requests, including failed ones.
	Writes       float64 `json:"writes_per_s"`
	Reads        float64 `json:"reads_per_s"`
	WriteLatency Latency `json:"write"`
	ReadLatency  Latency `json:"read"`
	// Errors is the rate of 5xx responses, and Refused is the rate of 4xx responses.
	Errors  float64 `json:"errors_per_s"`
	Refused float64 `json:"refused_per_s"`
	// Commits is the rate of durable transactions, including those of the aggregator. Batch is the mean number of
	// operations per transaction, or nil if there were no transactions.
	Commits       float64  `json:"commits_per_s"`
	Batch         *float64 `json:"operations_per_commit"`
	CommitLatency Latency  `json:"commit"`
	// FailedCommits is the rate of transactions that failed or whose outcome is unknown.
	FailedCommits float64 `json:"failed_commits_per_s"`
	// Queued is the number of operations that are waiting in the write queues.
	Queued float64 `json:"queued"`
	// Mode is the degradation mode, 1 to 5, or 0 if the server does not report it.
	Mode int `json:"mode"`
	// Away lists the names of the backends that are down.
	Away []string `json:"away"`
	// Spooled is how many accepted operations are not applied yet.
	Spooled float64 `json:"spooled"`
	// Lag is the number of log records that this aggregator has not applied yet, and LagSeconds is the age of the
	// oldest of them. Told is the age of the oldest aggregator heartbeat. All are 0 below tier 3.
	Lag        float64 `json:"log_lag_records"`
	LagSeconds float64 `json:"log_lag_s"`
	Told       float64 `json:"cache_told_age_s"`
}

// Between returns what happened between two readings of one server.
func Between(old, now *Reading) View {
	v := View{At: now.at.UTC(), Seconds: round(now.at.Sub(old.at).Seconds())}
	period := max(now.at.Sub(old.at).Seconds(), 1e-6)
	delta := func(name string, choose func(labels) bool) histogram {
		return now.histogram(name, choose).since(old.histogram(name, choose))
	}
	rate := func(n float64) float64 { return round(n / period) }

	writes := delta(requests, func(l labels) bool { return l["kind"] == "write" })
	reads := delta(requests, func(l labels) bool { return l["kind"] == "read" })
	v.Writes, v.WriteLatency = rate(writes.count), latency(writes)
	v.Reads, v.ReadLatency = rate(reads.count), latency(reads)
	v.Errors = rate(delta(requests, func(l labels) bool { return strings.HasPrefix(l["status"], "5") }).count)
	v.Refused = rate(delta(requests, func(l labels) bool { return strings.HasPrefix(l["status"], "4") }).count)

	v.Likes = rate(now.increase(old, outcomes, isLike))
	v.Unlikes = rate(now.increase(old, outcomes, isUnlike))
	v.Replays = rate(delta(operations, func(l labels) bool { return l["kind"] == "replay" }).sum)

	all := func(labels) bool { return true }
	transaction := func(l labels) bool { return l["kind"] != appends }
	batches := delta(operations, transaction).plus(delta(events, all))
	if batches.count > 0 {
		v.Batch = number(batches.sum / batches.count)
	}
	flushes := delta(commits, transaction).plus(delta(windows, all))
	v.Commits, v.CommitLatency = rate(flushes.count), latency(flushes)

	// Do not count transactions that were rejected because the partition's lease moved. The new holder commits
	// their records.
	unfenced := func(l labels) bool { return l["reason"] != "fenced" }
	v.FailedCommits = rate(now.increase(old, failures, transaction) + now.increase(old, windowFailures, unfenced))

	v.Queued = now.total(queued, all)
	v.Mode = int(now.total(mode, all))
	v.Away = now.labelsAtZero(backendUp, "backend")
	v.Spooled = now.total(spooled, all)
	v.Lag = now.total(behind, all)
	v.LagSeconds = now.total(behindFor, all)
	v.Told = now.total(heartbeatAge, all)
	return v
}

func isLike(l labels) bool {
	return (l["operation"] == "like" || l["operation"] == "save") && l["outcome"] != "refused"
}

// isUnlike omits the unlikes that change nothing, because every vote brings one for each other counter of its group.
func isUnlike(l labels) bool {
	return (l["operation"] == "unlike" || l["operation"] == "unsave") && (l["outcome"] == "changed" || l["outcome"] == "accepted")
}

func latency(h histogram) Latency {
	const milliseconds = 1000
	return Latency{number(h.quantile(0.5) * milliseconds), number(h.quantile(0.99) * milliseconds)}
}

// number rounds f, or returns nil for NaN.
func number(f float64) *float64 {
	if math.IsNaN(f) {
		return nil
	}
	f = round(f)
	return &f
}

// round rounds to three decimal places, which is finer than the histogram buckets.
func round(f float64) float64 { return math.Round(f*1000) / 1000 }
