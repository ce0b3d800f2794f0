package tier2_test

import (
	"testing"
	"time"

	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier2"
)

// variant is the protocol without one of its rules.
type variant string

// The rules, each of which some run needs.
const (
	intact          variant = ""
	noRows          variant = "no dirty row in the transaction"
	noOwnMark       variant = "an empty cell takes a value without its mark"
	noReplicationID variant = "values and marks of another history count"
	noYouth         variant = "long times to live right after a failover"
	cleanByItem     variant = "rows are removed by item, not by id"
	noWatch         variant = "the cache is read without having looked at the rows"
	noEpoch         variant = "values have no epoch"
	trustMarks      variant = "a mark counts that may have come late"
	unconfirmed     variant = "rows are removed without the puts' confirmation"
	noCompare       variant = "an older value takes a newer one's place"
	noFence         variant = "an uncertain commit is spooled and acknowledged while it may still begin"
	lateBoarding    variant = "whoever comes later waits for a fetch that began long ago"
	noMargin        variant = "spooled operations do not step over the clocks' errors"
	noSetLease      variant = "a user's set is stored without its lease"
	missedDrop      variant = "rows are removed although the users' sets were not dropped"
	unannounced     variant = "rows are removed although their counts were not announced"
	noGaps          variant = "counts are kept across a gap in the log of changes"
	youngLog        variant = "the log of changes is trusted right after a failover"
)

func (v variant) timing(near time.Duration) tier2.Timing {
	t := tier2.Timing{LocalFresh: near, NoMargin: v == noMargin}
	if v == noWatch {
		t.Blind = time.Hour
	}
	if v == lateBoarding {
		t.Board = time.Hour
	}
	return t
}

// ofCache returns the cache rules that the variant disables.
func (v variant) ofCache() simtest.Without {
	return simtest.Without{
		History: v == noReplicationID, Youth: v == noYouth, OwnMark: v == noOwnMark, Compare: v == noCompare,
		SureMark: v == trustMarks, Confirm: v == unconfirmed,
	}
}

func simulated(t *testing.T, seed uint64, f faults, broken variant) *simtest.World {
	return simulate(t, seed, f, broken).World
}

// TestOneRun repeats the run of LIKECTL_SEED under LIKECTL_FAULTS and prints its steps.
func TestOneRun(t *testing.T) { simtest.Run[variant](simulated).One(t) }

// TestSimulation injects faults at random steps and expects no violations. LIKECTL_RUNS adds runs of each kind.
func TestSimulation(t *testing.T) {
	var oldest time.Duration
	simtest.Run[variant](func(t *testing.T, seed uint64, f faults, broken variant) *simtest.World {
		r := simulate(t, seed, f, broken)
		oldest = max(oldest, r.oldest)
		return r.World
	}).All(t, allFaults, 10)
	t.Logf("the oldest count had ceased to be true %v before it was asked for", oldest)
}

// TestEveryRuleIsNeeded takes the rules away one by one; some run must go wrong.
func TestEveryRuleIsNeeded(t *testing.T) {
	simtest.Run[variant](simulated).EveryRuleIsNeeded(t, 4000, []simtest.Rule[variant]{
		{Rule: noRows, With: "cut"},
		{Rule: noOwnMark, With: "stall+evict", Seed: 242},
		{Rule: noReplicationID, With: "failover", Seed: 21},
		{Rule: noYouth, With: "split", Seed: 30},
		{Rule: cleanByItem, With: "lost+stall", Seed: 11},
		{Rule: noWatch, With: "cut+away", Seed: 68},
		{Rule: noEpoch, With: "pgloss"},
		{Rule: trustMarks, With: "late+evict", Seed: 6172},
		{Rule: unconfirmed, With: "cut", Seed: 4},
		{Rule: noCompare, With: "stall", Seed: 23},
		{Rule: lateBoarding, With: "stall", Seed: 1398},
		{Rule: noFence, With: "away+late", Seed: 111},
		{Rule: noMargin, With: "away+cut", Seed: 419},
		{Rule: noSetLease, With: "stall", Seed: 1064},
		{Rule: missedDrop, With: "refuse"},
		{Rule: unannounced, With: "cut", Seed: 3229},
		{Rule: noGaps, With: "flush"},
		{Rule: youngLog, With: "split", Seed: 1090},
		{Rule: announceFirst, With: "bursts+full"},
		{Rule: deletionValue, With: "bursts+delete"},
		{Rule: noFallback, With: "bursts+full"},
	})
}
