package metricsclient

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
)

func TestSignalsOfThisProcess(t *testing.T) {
	m := newMetrics(0)
	m.Gauge("likectl_tier", "Tier.", func() float64 { return 5 })
	m.Gauge("likectl_hot_items", "Hot items.", func() float64 { return 3 })
	m.Gauge("likectl_log_applied_age_seconds", "Age.", func() float64 { return 9 })
	m.Modes(func() breaker.Status {
		return breaker.Status{Backends: []breaker.BackendStatus{{Name: "sqlite", Up: true}}}
	})
	m.CacheRead("counters", "miss", 1000) // before the first reading
	old := Gather(m.Gatherer())

	for result, n := range map[string]int{"near": 10, "hit": 20, "miss": 8, "stale": 2} {
		m.CacheRead("counters", result, n)
	}
	m.CacheRead("edges", "hit", 500)
	like, unlike := likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes}}, likes.Mutation{Op: likes.Clear, Edge: likes.Edge{Counter: likes.Likes}}
	m.Answered([]likes.Mutation{like, like, unlike}, []likes.Result{{Outcome: likes.Changed}, {Outcome: likes.Unchanged}, {Outcome: likes.Unchanged}})
	m.RateLimited("ip")
	regions := m.Regions()
	regions.MirrorLag("eu", 4*time.Second)
	regions.Diverged("eu", 7)
	now := Gather(m.Gatherer())
	now.at = old.at.Add(2 * time.Second)

	require.Equal(t, Signals{
		View: Between(old, now), Tier: 5, Embedded: true, CacheReads: 20, CacheHits: 15, LikesOnly: 1, Repeats: 0.5, RateLimited: 0.5, HotItems: 3,
		AppliedAge: 9,
		MirrorLag:  map[string]float64{"eu": 4}, Diverged: map[string]float64{"eu": 7},
	}, SignalsBetween(old, now))
}
