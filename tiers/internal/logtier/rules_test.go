package logtier_test

import (
	"testing"

	"likectl/tiers/simtest"
)

// TestEveryRuleIsNeeded takes the rules away one by one; from the service and the aggregator
// themselves or from the stores under them; some run must go wrong.
// The seeds are where such runs are found today; others follow if the code's steps change.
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
	})
}
