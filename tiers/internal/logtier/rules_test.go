package logtier_test

import (
	"testing"

	"likectl/tiers/simtest"
)

// TestEveryRuleIsNeeded takes the rules away one by one; some run must go wrong, of
// instances in their plainest form, which can be built without a rule, but for the last.
// The seeds are where such runs are found today; others follow if the code's steps change.
func TestEveryRuleIsNeeded(t *testing.T) {
	t.Parallel()
	simtest.Run[variant](simulated).EveryRuleIsNeeded(t, 2000, []simtest.Rule[variant]{
		{Rule: splitOffsets, With: "none", Seed: 1},
		{Rule: noFence, With: "zombie", Seed: 5},
		{Rule: skipNoops, With: "produce"},
		{Rule: blind, With: "zombie+evict", Seed: 160},
		{Rule: noRedo, With: "cut+crash", Seed: 18},
		{Rule: noUnite, With: "cut", Seed: 3},
		{Rule: noBeat, With: "cut", Seed: 59},
		{Rule: notLatest, With: "cut+away", Seed: 12},
		{Rule: noWait, With: "cut+away", Seed: 3},
		{Rule: noSnap, With: "cut", Seed: 4},
		{Rule: noNewest, With: "cut"},
		{Rule: notAfter, With: "spool", Seed: 12},
		{Rule: noShare, With: "cut", Seed: 211},
		{Rule: noApplied, With: "stall"},
	})
}
