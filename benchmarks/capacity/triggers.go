package capacity

import (
	"fmt"

	"likectl/pkg/api/metricsclient"
)

// Observation holds measurements of a running instance.
type Observation struct {
	// Before holds the instance's metrics at the start of the observation, and Now covers the whole observation.
	Before, Now metricsclient.Signals
	// Instances is how many API instances share the load equally.
	Instances int
	// DatabaseCPU is in percent; nil if it is not known.
	DatabaseCPU *float64
	// Hottest is this instance's rate of writes on its busiest item; nil if it is not known.
	Hottest *float64
}

// Trigger is a sign that a service needs more capacity.
type Trigger struct {
	Name string `json:"name"`
	// Value is the measurement that is compared with Limit. If it is unknown, Value is nil and Hint gives the reason.
	Value   *float64 `json:"value"`
	Limit   float64  `json:"limit"`
	Unit    string   `json:"unit"`
	Reached bool     `json:"reached"`
	Hint    string   `json:"hint,omitempty"`
}

const (
	// minWrites is the minimum number of requests for a meaningful P99.
	minWrites = 100
	// maxWriteP99 is the P99 write latency, in milliseconds, above which writes are too slow.
	maxWriteP99 = 100
	// maxDatabaseCPU is in percent.
	maxDatabaseCPU = 70
)

// The names of the triggers that have more than one cure.
const (
	slowWrites    = "write latency, P99"
	slowHotWrites = "write P99 while an item is hot"
	databaseCPU   = "database CPU"
	failedCommits = "transactions that failed or timed out"
	longQueue     = "writes waiting for the database"
	lateCounts    = "delay of counts"
	lateHotCounts = "delay of counts while an item is hot"
)

// Triggers evaluates the signs for the instance's tier. Tier 5 has none.
func Triggers(o *Observation) []Trigger {
	s := &o.Now
	all := []Trigger{}
	add := func(name string, value *float64, limit float64, unit, hint string) {
		if value != nil {
			hint = ""
		}
		all = append(all, Trigger{name, value, limit, unit, value != nil && *value > limit, hint})
	}
	// held returns the lower of a gauge's values at the start and the end of the observation, so that a brief spike
	// is ignored.
	held := func(of func(*metricsclient.Signals) float64) *float64 { return new(min(of(&o.Before), of(s))) }
	hot := *held(func(s *metricsclient.Signals) float64 { return s.HotItems }) > 0
	busy := s.Writes*s.Seconds >= minWrites
	const idle, notHot = "too few writes to tell", "no item is above hot.threshold"
	// An API instance knows the lag from the aggregators' heartbeats, which are up to 1 s old even without lag.
	delay := held(func(s *metricsclient.Signals) float64 { return max(s.LagSeconds, s.Told-1, s.AppliedAge-1) })

	switch s.Tier {
	case 1:
		add(slowWrites, only(busy, s.WriteLatency.P99), maxWriteP99, "ms", idle)
		lag := held(func(s *metricsclient.Signals) float64 { return s.ReplicaLag })
		// Replica lag is measured as the age of the replica's last commit. On an idle database that age grows even
		// though the replica is up to date, so use it only if there are enough writes.
		add("replica lag", only(busy && *lag > 0, lag), 1, "s", "no replica is read, or there are too few writes")
	case 2:
		add(failedCommits, &s.FailedCommits, 0, "/s", "")
		add(slowHotWrites, only(hot && busy, s.WriteLatency.P99), maxWriteP99, "ms", notHot)
		add(longQueue, held(func(s *metricsclient.Signals) float64 { return s.Queued + s.Waiting }), 512, "", "")
		add(slowWrites, only(busy, s.WriteLatency.P99), maxWriteP99, "ms", idle)
	case 3:
		var perMinute *float64
		if o.Hottest != nil {
			perMinute = new(*o.Hottest * 60 * float64(o.Instances))
		}
		add("likes of the busiest item", perMinute, 1e6, "/min", "it needs the server's secret; pass --data")
		add(lateHotCounts, only(hot, delay), 1, "s", notHot)
		add(lateCounts, delay, 1, "s", "")
	case 4:
		add(lateCounts, delay, 1, "s", "")
	}
	if s.Tier < topTier {
		add(databaseCPU, o.DatabaseCPU, maxDatabaseCPU, "%", "likectl cannot see it; pass --database-cpu")
		add(fmt.Sprintf("likes, against tier %d's rule of thumb", s.Tier), new((s.Likes+s.Unlikes)*float64(o.Instances)), References[s.Tier-1].Likes, "/s", "")
	}
	return all
}

func only(known bool, value *float64) *float64 {
	if !known {
		return nil
	}
	return value
}
