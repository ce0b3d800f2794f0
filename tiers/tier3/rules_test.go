package tier3_test

import (
	"testing"

	"likectl/testcontainers/support/simtest"
)

// TestEveryRuleIsNeeded disables each rule in turn, and expects some run to fail. It starts with seeds that are known
// to fail, and tries others if the code has changed.
func TestEveryRuleIsNeeded(t *testing.T) {
	t.Parallel()
	simtest.Run[variant](simulated).EveryRuleIsNeeded(t, 2000, []simtest.Rule[variant]{
		{Rule: splitOffsets, With: "none", Seed: 1},
		{Rule: noFence, With: "zombie"},
		{Rule: skipNoops, With: "produce"},
		{Rule: blind, With: "zombie+evict", Seed: 96},
		{Rule: noRedo, With: "cut+crash", Seed: 45},
		{Rule: noUnite, With: "cut", Seed: 3},
		{Rule: notLatest, With: "none"},
		{Rule: noWait, With: "cut+away", Seed: 3},
		{Rule: noSnap, With: "none", Seed: 13},
		{Rule: noNewest, With: "cut"},
		{Rule: notAfter, With: "spool", Seed: 4},
		{Rule: noApplied, With: "stall", Seed: 4},
		{Rule: unannounced, With: "cut", Seed: 181},
		{Rule: noGaps, With: "cut", Seed: 69},
		{Rule: anyHeartbeat, With: "cut", Seed: 47},
		{Rule: zeroEnd, With: "leader", Seed: 11},
		{Rule: noSkip, With: "burst"},
		{Rule: endlessSkips, With: "burst", Seed: 3},
		{Rule: pacedBacklog, With: "burst", Seed: 3},
		{Rule: guessInLag, With: "burst+blackout", Seed: 2},
		{Rule: longWindows, With: "burst"},
		{Rule: noRest, With: "burst"},
		{Rule: endlessFetches, With: "burst+feeds"},
	})
}
