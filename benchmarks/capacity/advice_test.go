package capacity

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/api/metricsclient"
)

// observed returns a healthy instance, after the changes.
func observed(tier int, changes ...func(*Observation)) *Observation {
	view := metricsclient.View{Seconds: 10, Likes: 1000, Writes: 1000, Reads: 5000}
	view.WriteLatency.P99 = new(100.0)
	view.CommitLatency.P99 = new(50.0)
	o := &Observation{Instances: 1, Now: metricsclient.Signals{Tier: tier, View: view}}
	for _, change := range changes {
		change(o)
	}
	o.Before = o.Now
	return o
}

func TestAdvice(t *testing.T) {
	slow := func(o *Observation) { *o.Now.WriteLatency.P99 = 101 }
	busyCPU := func(o *Observation) { o.DatabaseCPU = new(71.0) }
	viral := func(o *Observation) { o.Now.HotItems, o.Hottest = 1, new(900.0) }
	popular := func(o *Observation) { o.Now.HotItems, o.Hottest = 1, new(100.0) }
	lag := func(o *Observation) { o.Now.LagSeconds = 5 }

	for name, c := range map[string]struct {
		*Observation
		// reached lists the triggers. moveTo is 0 if no migration helps.
		reached, advice string
		moveTo          int
	}{
		"calm":       {observed(1), "", "stay at tier 1", 0},
		"slow, idle": {observed(1, slow, func(o *Observation) { o.Now.Writes = 1 }), "", "stay", 0},
		"embedded":   {observed(1, slow, func(o *Observation) { o.Now.Embedded = true }), slowWrites, "SQLite", 1},
		"replica":    {observed(1, func(o *Observation) { o.Now.ReplicaLag = 2 }), "replica lag", "add databases", 3},
		"fleet": {
			observed(1, func(o *Observation) { o.Instances = 11 }), "likes, against tier 1's rule of thumb", "add databases", 3,
		},

		"reads use the CPU": {observed(1, busyCPU), databaseCPU, "takes reads off", 2},
		"likes use the CPU": {observed(1, busyCPU, func(o *Observation) { o.Now.Reads = 0 }), databaseCPU, "add databases", 3},
		"CPU at tier 2":     {observed(2, busyCPU), databaseCPU, "move to tier 3", 3},
		"CPU at tier 3":     {observed(3, busyCPU), databaseCPU, "Add databases", 0},
		"CPU and lag":       {observed(3, busyCPU, lag), lateCounts + ";" + databaseCPU, "add databases", 0},
		"CPU at tier 4":     {observed(4, busyCPU), databaseCPU, "Add databases", 0},

		"slow disk":           {observed(1, slow), slowWrites, "from Kafka", 3},
		"slow disk at tier 2": {observed(2, slow, popular), slowHotWrites + ";" + slowWrites, "add databases", 3},
		"slow disk, no CPU":   {observed(2, slow, busyCPU), slowWrites + ";" + databaseCPU, "add databases", 3},
		"quick commits": {
			observed(1, slow, func(o *Observation) { *o.Now.CommitLatency.P99 = 10 }), slowWrites, "add instances", 0,
		},

		"timeouts":    {observed(2, func(o *Observation) { o.Now.FailedCommits = 0.1 }), failedCommits, "tier 3", 3},
		"queue":       {observed(2, func(o *Observation) { o.Now.Queued, o.Now.Waiting = 256, 257 }), longQueue, "tier 3", 3},
		"viral, fast": {observed(2, viral), "", "stay", 0},
		"viral, slow": {observed(2, viral, slow), slowHotWrites + ";" + slowWrites, "tier 3", 3},

		"lag":                 {observed(3, lag), lateCounts, "add databases", 0},
		"lag in heartbeats":   {observed(3, func(o *Observation) { o.Now.AppliedAge = 2.1 }), lateCounts, "add databases", 0},
		"lag, a popular item": {observed(3, lag, popular), lateHotCounts + ";" + lateCounts, "add databases", 0},
		"lag, a viral item": {
			observed(3, viral, func(o *Observation) { o.Now.Told = 2.1 }), lateHotCounts + ";" + lateCounts, "tier 4", 4,
		},
		"a million a minute": {
			observed(3, func(o *Observation) { o.Hottest, o.Instances = new(2000.0), 10 }), "likes of the busiest item", "tier 4", 4,
		},

		"lag at tier 4": {observed(4, lag, viral), lateCounts, "add machines", 0},
		"tier 4": {
			observed(4, func(o *Observation) { o.Now.Likes = 2e7 }), "likes, against tier 4's rule of thumb", "no write capacity", 0,
		},
		"tier 5": {observed(5, func(o *Observation) { o.Now.Likes = 2e8 }), "", "the highest", 0},
	} {
		a := Advise(c.Observation)
		var reached []string
		for _, trigger := range a.Triggers {
			if trigger.Reached {
				reached = append(reached, trigger.Name)
			}
		}
		require.Equal(t, c.reached, strings.Join(reached, ";"), name)
		require.Equal(t, c.reached != "", a.Reached, name)
		require.Contains(t, a.Advice, c.advice, name)
		require.Equal(t, c.moveTo, a.MoveTo, name)
	}
}

func TestASpikeIsNoTrigger(t *testing.T) {
	spike := Observation{Instances: 1, Now: metricsclient.Signals{Tier: 2, View: metricsclient.View{Queued: 9000}}}
	require.False(t, Advise(&spike).Reached, "the queue was empty when the window began")
}
