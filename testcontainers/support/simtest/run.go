package simtest

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/longtest"
)

// Run simulates a tier under the given faults, with the named rule disabled if any, and returns the final world.
type Run[V ~string] func(t *testing.T, seed uint64, f Faults, without V) *World

// One repeats the run of LIKECTL_SEED under LIKECTL_FAULTS, without the rule of
// LIKECTL_VARIANT, and prints its steps.
func (run Run[V]) One(t *testing.T) {
	t.Helper()
	if os.Getenv("LIKECTL_FAULTS") == "" {
		t.Skip("repeats one run: set LIKECTL_SEED and LIKECTL_FAULTS")
	}
	w := run(t, longtest.Seed(), Faults(os.Getenv("LIKECTL_FAULTS")), V(os.Getenv("LIKECTL_VARIANT")))
	t.Log("\n" + strings.Join(w.Trace, "\n"))
	require.Empty(t, w.Bad, "%v", w)
}

// All requires every run to pass. It makes the given number of runs per fault, or LIKECTL_RUNS, and a tenth of that
// under the race detector.
func (run Run[V]) All(t *testing.T, faults []Faults, each int) {
	t.Helper()
	if n, err := strconv.Atoi(os.Getenv("LIKECTL_RUNS")); err == nil && n > 0 {
		each = n
	}
	if bubbletest.RaceEnabled {
		each = max(each/10, 1)
	}
	for _, f := range faults {
		for seed := range each {
			w := run(t, longtest.Pick(0, longtest.Seed())+uint64(seed), f, "") //nolint:gosec // a few
			if len(w.Bad) > 0 {
				t.Errorf("%v", w)
				break
			}
		}
	}
	t.Logf("%d runs", each*len(faults))
}

// Rule names a protocol rule, the faults that make it necessary, and the first seed to try. Later seeds are tried if
// that one no longer fails.
type Rule[V ~string] struct {
	Rule V
	With Faults
	Seed uint64
}

// EveryRuleIsNeeded disables each rule in turn, and requires a failure within the given number of runs.
//
// It is too slow under the race detector, where runs take six times as long and the known seeds do not apply.
func (run Run[V]) EveryRuleIsNeeded(t *testing.T, most uint64, rules []Rule[V]) {
	t.Helper()
	if bubbletest.RaceEnabled {
		t.Skip("runs without the race detector: go test -run EveryRuleIsNeeded")
	}
	for _, r := range rules {
		t.Run(string(r.Rule), func(t *testing.T) {
			for seed := r.Seed; seed < r.Seed+most; seed++ {
				if w := run(t, seed, r.With, r.Rule); len(w.Bad) > 0 {
					t.Logf("%v", w)
					return
				}
			}
			require.Fail(t, "no run needs this rule", "%d seeds of %v", most, r.With)
		})
	}
}
