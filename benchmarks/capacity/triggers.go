package capacity

import (
	"fmt"

	"likectl/pkg/scrape"
)

// Observation holds measurements of a running instance.
type Observation struct {
	// Before holds the instance's metrics at the start of the observation, and Now covers the whole observation.
	Before, Now scrape.Signals
	// Instances is how many API instances share the load equally.
	Instances int
	// DatabaseCPU is in percent; nil if it is not known.
	DatabaseCPU *float64
	// Hottest is this instance's rate of writes on its busiest item; nil if it is not known.
	Hottest *float64
}

// Trigger is a reason to move to the next tier.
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
	// maxWriteP99 is the P99 write latency, in milliseconds, above which a higher tier is advised.
	maxWriteP99 = 100
)

// Triggers evaluates the reasons to leave the instance's tier. Tier 5 has none.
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
	held := func(of func(*scrape.Signals) float64) *float64 { return new(min(of(&o.Before), of(s))) }
	hot := *held(func(s *scrape.Signals) float64 { return s.HotItems }) > 0
	busy := s.Writes*s.Seconds >= minWrites
	const idle, notHot = "too few writes to tell", "no item is above hot.threshold"
	switch s.Tier {
	case 1:
		add("write latency, P99", only(busy, s.WriteLatency.P99), maxWriteP99, "ms", idle)
		add("database CPU", o.DatabaseCPU, 70, "%", "likectl cannot see it; pass --database-cpu")
		lag := held(func(s *scrape.Signals) float64 { return s.ReplicaLag })
		// Replica lag is measured as the age of the replica's last commit. On an idle database that age grows even
		// though the replica is up to date, so use it only if there are enough writes.
		add("replica lag", only(busy && *lag > 0, lag), 1, "s", "no replica is read, or there are too few writes")
	case 2:
		add("transactions that failed or timed out", &s.FailedCommits, 0, "/s", "")
		add("write P99 while an item is hot", only(hot && busy, s.WriteLatency.P99), maxWriteP99, "ms", notHot)
		add("writes waiting for the database", held(func(s *scrape.Signals) float64 { return s.Queued }), 512, "", "")
	case 3:
		var perMinute *float64
		if o.Hottest != nil {
			perMinute = new(*o.Hottest * 60 * float64(o.Instances))
		}
		add("likes of the busiest item", perMinute, 1e6, "/min", "it needs the server's secret; pass --data")
		// An API instance estimates the lag from the age of the aggregators' heartbeats (s.Told). That age reaches 1
		// s even without lag, so subtract 1 s.
		lag := held(func(s *scrape.Signals) float64 { return max(s.LagSeconds, s.Told-1) })
		add("delay of counts while an item is hot", only(hot, lag), 1, "s", notHot)
	}
	if s.Tier < topTier {
		add(fmt.Sprintf("likes, against tier %d's rule of thumb", s.Tier), new(s.Likes*float64(o.Instances)), References[s.Tier-1].Likes, "/s", "")
	}
	return all
}

func only(known bool, value *float64) *float64 {
	if !known {
		return nil
	}
	return value
}

// Advice says whether to move to another tier, and how.
type Advice struct {
	Tier     int       `json:"tier"`
	Triggers []Trigger `json:"triggers"`
	Reached  bool      `json:"reached"`
	Advice   string    `json:"advice"`
	// Commands holds the shell commands that start the migration. It is empty unless a trigger is reached.
	Commands []string `json:"commands"`
}

// Advise decides whether the observed instance, whose tier must be 1 to 5, should move to another tier. The
// server argument holds the flags that the suggested commands need to reach the instance.
func Advise(o *Observation, server string) Advice {
	s := &o.Now
	a := Advice{Tier: s.Tier, Triggers: Triggers(o), Commands: []string{}}
	for _, t := range a.Triggers {
		a.Reached = a.Reached || t.Reached
	}
	to := s.Tier + 1
	switch {
	case s.Tier == topTier:
		a.Advice = "Tier 5 is the highest. `likectl bench plan` sizes its regions."
		return a
	case !a.Reached:
		a.Advice = fmt.Sprintf("No trigger is reached: stay at tier %d. This holds for the load just seen, so ask at the peak.", s.Tier)
		return a
	case s.Embedded:
		to = s.Tier
		a.Advice = "A trigger is reached, but the store is SQLite in this process. Move to real backends before you move up."
	case to == topTier:
		a.Advice = "A trigger is reached, but tier 5 adds no write capacity. Add machines: `likectl bench plan` says how many. " +
			"To add regions, see docs/regions.md#change-the-regions."
		return a
	default:
		a.Advice = fmt.Sprintf("A trigger is reached: move to tier %d. ", to) + map[int]string{
			2: "It takes reads off the database. Writes still go to one Postgres; if they are the load, you need tier 3.",
			3: "It acknowledges likes from Kafka, and can spread them over several databases.",
			4: "It spreads a hot item over several partitions and rows.",
		}[to]
	}
	a.Commands = []string{fmt.Sprintf("likectl config init --tier %d > target.yaml  # then put in your settings and backends", to)}
	if s.Embedded || to == 4 {
		a.Commands = append(a.Commands, "likectl schema up -c target.yaml")
	}
	a.Commands = append(a.Commands, "likectl migrate plan --target target.yaml "+server, "likectl migrate run --target target.yaml "+server+" --execute")
	return a
}
