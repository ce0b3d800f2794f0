package capacity

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func secondsOf(t *testing.T, p Plan, job string) float64 {
	t.Helper()
	for _, j := range p.Jobs {
		if j.Name == job {
			return j.Seconds
		}
	}
	require.Fail(t, "no such job", job)
	return 0
}

// A missing cost would make its job look instant.
func TestEveryStepOfAJobHasACost(t *testing.T) {
	for tier := 1; tier <= topTier; tier++ {
		p := Size(tier, Load{Likes: 1000, Edges: 1e9, Regions: 1}, machine, nil)
		require.Equal(t, tier >= 3, p.Takes("slot move") != "-")
		for _, job := range p.Jobs {
			for _, step := range job.Steps {
				require.Positive(t, step.Seconds, "tier %d, %s", tier, step.Name)
			}
		}
	}
}

func TestJobsGrowWithTheirOwnWork(t *testing.T) {
	growth := func(tier int, job string, from, to Load) float64 {
		return secondsOf(t, Size(tier, to, machine, nil), job) / secondsOf(t, Size(tier, from, machine, nil), job)
	}
	load := func(likes, edges float64) Load { return Load{Likes: likes, Edges: edges, Regions: 1} }
	for _, job := range []string{"backup", "recovery", "next tier"} {
		require.InDelta(t, 2, growth(1, job, load(100, 1e9), load(100, 2e9)), 0.02, job)
	}
	require.InDelta(t, 10, growth(3, "backup to a file", load(100, 1e11), load(100, 1e12)), 0.1)
	for _, job := range []string{"backup", "slot move"} {
		require.InDelta(t, 1, growth(3, job, load(100, 1e11), load(100, 1e12)), 0.2, "%s: more machines share it", job)
	}
	require.Greater(t, growth(4, "recovery", load(1e4, 1e8), load(1e5, 1e8)), 2.0, "more of the log is missing")
	require.Less(t, growth(4, "failover", load(1e6, 1e9), load(1e7, 1e9)), 2.0, "one of more databases")
	require.Less(t, growth(3, "next tier", load(1000, 1e10), load(2e5, 1e10)), 0.5, "more instances share it")
}

func TestCopiesWaitForTheDisk(t *testing.T) {
	const edges = 1e9
	p := Size(3, Load{Likes: 100, Edges: edges, Regions: 1}, machine, nil)
	onePass := 0.8 * edges / float64(p.of(postgres).Machines) / diskReads
	require.Greater(t, secondsOf(t, p, "slot move"), onePass)
	require.Greater(t, secondsOf(t, p, "next tier"), 3*onePass)
	require.Less(t, secondsOf(t, p, "backup to a file"), onePass/10)
}

func TestAPlanWarnsOfAJobThatOutlastsTheLog(t *testing.T) {
	for likes, warns := range map[float64]bool{1e4: false, 5e7: true} {
		few := large // each database has one command, so larger ones take longer
		few.Cores *= 8
		p := Size(4, Load{Likes: likes, Edges: 1e9, Regions: 1}, few, nil)
		require.Equal(t, warns, strings.Contains(strings.Join(p.Notes, " "), "The recount after a recovery outlasts"))
	}
}

func TestRoughTime(t *testing.T) {
	for seconds, want := range map[float64]string{
		0: "a minute or less", 89: "a minute or less", 90: "2 minutes", 7200: "2 hours", 3 * day: "3 days", 1e8: "3 years",
	} {
		require.Equal(t, want, RoughTime(seconds))
	}
}
