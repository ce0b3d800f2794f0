package dashboard

import (
	"cmp"
	"fmt"
	"slices"

	"likectl/pkg/api/metricsclient"
	"likectl/pkg/base/breaker"
)

// finding is a problem shown on the page.
type finding struct {
	// Urgent is true if requests fail or writes are not applied.
	Urgent bool   `json:"urgent"`
	What   string `json:"what"`
	Means  string `json:"means"`
	Run    string `json:"run"`
	// Panel is the title of the panel that shows the problem, or "" if there is none.
	Panel string `json:"panel"`
}

// minEvents is the minimum number of events for a meaningful ratio or quantile.
const minEvents = 100

// minMisses is the rate of cache misses from which they matter. On a quiet site, most reads are the first of a new post.
const minMisses = 100

// tooFew reports whether a rate per second amounts to too few events for a ratio or a quantile.
func tooFew(s *metricsclient.Signals, rate float64) bool { return rate*s.Seconds < minEvents }

// findProblems checks the instance's status and recent metrics for problems. It returns the urgent findings first.
func findProblems(in *Instance, s *metricsclient.Signals) []finding {
	online := fmt.Sprintf("--admin %s --data %s", in.Admin, in.Data)
	doctor, top := "likectl doctor "+in.Store, "likectl top "+online
	found := outages(&in.Status, doctor)
	add := func(wrong bool, f finding) {
		if wrong {
			found = append(found, f)
		}
	}
	// During an outage, do not report its symptoms as separate findings.
	outage := len(found) > 0 && found[0].Urgent
	symptom := func(wrong bool, f finding) {
		add(wrong && !outage, f)
		if wrong && outage {
			found[0].Means += ". " + f.What
			found[0].Panel = cmp.Or(found[0].Panel, f.Panel)
		}
	}
	status := &in.Status
	spool := "likectl spool status --data " + in.Data
	add(status.Full, finding{true, "The spool is full", "Writes that need it get 503. Free disk space, or bring the backend back.", spool, "Spooled writes"})
	add(status.Spooled > 0 && !status.Full, finding{
		false, fmt.Sprintf("Writes wait in the spool: %d", status.Spooled),
		"They are on this instance's disk only, and not counted yet. Keep its data folder.", spool, "Spooled writes",
	})

	// sampled returns *v, or 0 if it is based on too few events.
	sampled := func(v *float64, rate float64) float64 {
		if v == nil || tooFew(s, rate) {
			return 0
		}
		return *v
	}
	requests := s.Writes + s.Reads
	var failed float64
	if p := errorPercent(s); p != nil { // no minimum number of requests, so that failures on a quiet server show too
		failed = *p
	}
	symptom(failed > maxErrorPercent, finding{
		true, fmt.Sprintf("%.3g %% of requests fail", failed), "Clients can retry safely. The log has the cause of each failure.", doctor, "Error rate",
	})
	symptom(lag(s) > maxLag, finding{
		true, fmt.Sprintf("Counts are %.0f s behind the log", lag(s)),
		"No like is lost. Check that an aggregator runs and reaches its database, or add aggregators.", doctor, "Kafka lag",
	})
	write, read := sampled(s.WriteLatency.P99, s.Writes), sampled(s.ReadLatency.P99, s.Reads)
	symptom(write > maxWriteP99, finding{
		false, fmt.Sprintf("Writes are slow: P99 is %.0f ms", write), "No data is at risk. If commits are slow too, check the database and its disk.", top, "Write latency",
	})
	symptom(read > maxReadP99, finding{
		false, fmt.Sprintf("Reads are slow: P99 is %.0f ms", read), "No data is at risk. The instance or a backend is overloaded.", top, "Read latency",
	})
	missed := sampled(missPercent(s), s.CacheReads)
	loadsDatabase := s.CacheReads-s.CacheHits >= minMisses
	symptom(missed > 100-minHitPercent && loadsDatabase && !redisDown(s), finding{
		false, fmt.Sprintf("Only %.0f %% of counts come from the cache", 100-missed),
		"The database serves the rest. Redis has restarted or is too small.", doctor, "Cache hit rate",
	})
	add(s.Drift > 0, finding{
		100*s.Drift > maxDriftPercent, fmt.Sprintf("%.3g %% of counters were wrong in the last reconciliation", 100*s.Drift),
		"The stored likes are correct. Repair the counters; a second run that finds nothing clears this.", "likectl reconcile --all " + online, "Counter drift",
	})
	add(s.RecountLeft > 0, finding{
		false, fmt.Sprintf("Log records left to recount: %.0f", s.RecountLeft),
		"A database has restarted or failed over. If it lost commits, some counts are wrong until the aggregators finish.", doctor, "",
	})
	add(s.RecountIncomplete, finding{
		true, "Counts may be wrong after a restore or failover",
		"The log cannot name them all. The likes are in Cassandra.", "likectl reconcile --all --restart " + online, "",
	})
	add(s.HotItems > maxHotItems, finding{
		false, fmt.Sprintf("%.0f items are hot", s.HotItems), "Counts stay exact. So many suggest an attack: lower limits.ip.", top, "Hot items",
	})
	repeats := sampled(repeatPercent(s), s.LikesOnly)
	add(repeats > maxRepeatPercent, finding{
		false, fmt.Sprintf("%.0f %% of likes are repeats", repeats), "Each counts once. A client may be retrying in a loop.", top, "Repeated likes",
	})
	limited := sampled(percent(s.RateLimited, requests), requests)
	add(limited > maxLimitedPercent, finding{
		false, fmt.Sprintf("%.0f %% of requests are rate-limited", limited),
		"They change nothing. Check that your load balancer is in limits.trusted_proxies.", "likectl config print " + in.Store, "Rate limit hits",
	})
	symptom(s.WebhookLag > maxChangesLag, finding{
		false, fmt.Sprintf("A webhook is %.0f s behind", s.WebhookLag),
		"Likes are not affected. Its changes are kept for changes.retention. The log has the receiver's error.", "likectl config print " + in.Store, changesPanel,
	})
	symptom(s.ChangesLag > maxChangesLag, finding{
		false, fmt.Sprintf("The change feed or the top lists are %.0f s behind", s.ChangesLag), "No change is lost. The log has the cause.", doctor, changesPanel,
	})
	for _, name := range in.Regions {
		add(s.MirrorLag[name] > maxMirrorLag, finding{
			true, fmt.Sprintf("Nothing has arrived from %s for %.0f s", name, s.MirrorLag[name]),
			"Its likes wait in its own log. Check MirrorMaker.", "likectl regions " + in.Store, "",
		})
		add(s.Diverged[name] > 0, finding{
			false, "Counts differ from those of " + name, "No like is lost while one region has it.", "likectl regions verify " + in.Store, "",
		})
	}
	if m := in.Migration; m != nil && m.Stalled {
		reason := cmp.Or(m.Waiting, "a step has failed and is being retried")
		found = append(found, finding{false, "The migration is not advancing", reason + ". Requests are served as before.", "likectl migrate status " + online, ""})
	}
	slices.SortStableFunc(found, func(a, b finding) int { return a.rank() - b.rank() })
	return found
}

// outages returns a finding for each backend that is down.
func outages(status *breaker.Status, doctor string) []finding {
	databaseDown := slices.ContainsFunc(status.Backends, func(b breaker.BackendStatus) bool {
		return !b.Up && (b.Name == "postgres" || b.Name == "sqlite")
	})
	found := []finding{}
	for _, b := range status.Backends {
		switch {
		case b.Up:
		case b.Name != "writes":
			found = append(found, finding{status.Mode != breaker.Full, b.Name + " is down", b.Means, doctor, ""})
		case !databaseDown: // the "writes" probe always fails while the database is down; do not report both
			found = append(found, finding{true, "The database refuses writes", b.Means, doctor, ""})
		}
	}
	return found
}

func (f *finding) rank() int {
	if f.Urgent {
		return 0
	}
	return 1
}

// lag returns how far the counts are behind the log, in seconds. An instance without an aggregator knows the lag only
// from s.Told, which is based on the heartbeats that aggregators write to Redis. While Redis is down, no heartbeats
// arrive, so s.Told is ignored.
func lag(s *metricsclient.Signals) float64 {
	if redisDown(s) {
		return s.LagSeconds
	}
	return max(s.LagSeconds, s.Told)
}

func redisDown(s *metricsclient.Signals) bool { return slices.Contains(s.Away, "redis") }
