package tiertest

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// instances is the number of simulated processes, enough to expose state that is not shared.
const instances = 3

// check tests one statement of the contract.
type check struct {
	// name quotes the sentence.
	name string
	run  func(*env)
	// needs says whether the cluster can run it; nil: always.
	needs func(*env) bool
	// local marks a check that does not apply over HTTP.
	local bool
	// number is its row in the table of cases, if it has one.
	number int
}

func (k check) test(t *testing.T, c *Cluster, settle func(context.Context) error) {
	if k.local && c.Remote {
		t.Skip("a remote service has no replays, clocks or versions of counts")
	}
	if k.number != 0 {
		Case(t, k.number)
	}
	e := newEnv(t, c)
	e.wait = settle
	k.run(e)
}

func checks() []check {
	var all []check
	for _, of := range [][]check{callChecks(), applyChecks(), replayChecks(), readChecks(), listingChecks(), latestChecks(), tallyChecks()} {
		all = append(all, of...)
	}
	return all
}

// Run tests a tier against each statement of its contract, and the rows of cases.tsv that apply to the service
// interface.
func Run(t *testing.T, h Harness) {
	c := h.Open(t, instances)
	conform(t, c, func(needs func(*env) bool) bool { return needs == nil || needs(newEnv(t, c)) })
}

// RunFaults is the part of [Run] that takes backends away. It needs short timeouts, which
// a busy machine exceeds: a tier may give Run a harness with long ones and no faults.
func RunFaults(t *testing.T, h Harness) {
	c := h.Open(t, instances)
	require.NotEmpty(t, c.Faults)
	with, without := newEnv(t, c), newEnv(t, &Cluster{Services: c.Services, Restart: c.Restart, Auditor: c.Auditor, Drift: c.Drift})
	with.settle()
	conform(t, c, func(needs func(*env) bool) bool { return needs != nil && needs(with) && !needs(without) })
}

// conform runs the checks and cases selected by their requirements.
func conform(t *testing.T, c *Cluster, wanted func(needs func(*env) bool) bool) {
	contract := c.Services[0].Contract()
	require.True(t, contract.Tier == 0 || c.Auditor != nil && c.Drift != nil,
		"tier %d stores counters: its harness needs Auditor and Drift", contract.Tier)
	all := checks()
	for _, k := range serviceCases() {
		if !c.Brief && (!k.local || !c.Remote) {
			all = append(all, check{name: fmt.Sprintf("case %d", k.number), run: k.run, needs: k.needs, number: k.number})
		}
	}
	var together, alone []func(func(context.Context) error)
	for _, k := range all {
		run := func(settle func(context.Context) error) { t.Run(k.name, func(t *testing.T) { k.test(t, c, settle) }) }
		switch {
		case !wanted(k.needs):
		case k.needs == nil && c.Settle != nil:
			together = append(together, run)
		default: // it restarts, breaks or audits the whole cluster, or never has to wait
			alone = append(alone, run)
		}
	}
	inTurns(t.Context(), c.Settle, together)
	for _, run := range alone {
		run(c.Settle)
	}
	if c.Auditor != nil {
		t.Run("a full audit afterwards finds no drift", func(t *testing.T) { requireNoDrift(newEnv(t, c)) })
	}
}

func needsAuditor(e *env) bool { return e.Auditor != nil }
