package dashboard

import (
	"fmt"

	"likectl/pkg/api/metricsclient"
)

// note is a fact that is no known problem, but keeps the page from saying that all is well.
type note struct {
	What  string `json:"what"`
	Means string `json:"means"`
}

// notes returns what a healthy migration waits for, and each figure that is beyond its threshold but rests on too few
// events for a finding.
func notes(in *Instance, s *metricsclient.Signals) []note {
	all := []note{}
	requests := s.Writes + s.Reads
	for _, f := range []struct {
		subject, format string
		value           *float64
		limit, rate     float64
	}{
		{"write latency", "P99 is %.0f ms", s.WriteLatency.P99, maxWriteP99, s.Writes},
		{"read latency", "P99 is %.0f ms", s.ReadLatency.P99, maxReadP99, s.Reads},
		{"the cache", "%.0f %% of counts come from the database", missPercent(s), 100 - minHitPercent, s.CacheReads},
		{"repeated likes", "%.0f %% of likes are repeats", repeatPercent(s), maxRepeatPercent, s.LikesOnly},
		{"rate limits", "%.0f %% of requests are rate-limited", percent(s.RateLimited, requests), maxLimitedPercent, requests},
	} {
		if f.value == nil || *f.value <= f.limit || !tooFew(s, f.rate) {
			continue
		}
		sample := fmt.Sprintf(", in a sample of only %.0f. A verdict needs %d.", f.rate*s.Seconds, minEvents)
		all = append(all, note{"Too little traffic to judge " + f.subject, fmt.Sprintf(f.format, *f.value) + sample})
	}
	if m := in.Migration; m != nil && !m.Stalled && m.Waiting != "" {
		all = append(all, note{"The migration is waiting", m.Waiting})
	}
	return all
}
