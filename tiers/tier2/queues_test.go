package tier2_test

import (
	"context"
	"testing"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/simtest"
)

// With the fault "queues", clicks wait on both instances before they are applied.
var queueFaults = []faults{"queues", "queues+away", "queues+cut+evict", "queues+crash", "queues+away+lost"}

const unstamped variant = "a click that has waited gets the time at which it is applied"

func (r *run) clickInQueues(ctx context.Context) {
	if r.queues.World == nil {
		r.queues.World = r.World
		r.queues.Unstamped = r.broken == unstamped
		r.queues.Instance = func(n int) likes.Service {
			r.Mu.Lock()
			defer r.Mu.Unlock()
			return r.nodes[n].service
		}
	}
	seed := r.rng.Uint64()
	r.calls.Go(func() { r.queues.Click(ctx, seed) })
}

// judgeLastClicks needs r.Mu.
func (r *run) judgeLastClicks() {
	r.queues.Judge(func(e likes.Edge) bool { return r.edges[e].Liked })
}

func TestTheLastClickWinsHoweverLongOthersWait(t *testing.T) {
	t.Parallel()
	simtest.Run[variant](simulated).All(t, queueFaults, 10)
	simtest.Run[variant](simulated).EveryRuleIsNeeded(t, 10, []simtest.Rule[variant]{{Rule: unstamped, With: "queues"}})
}
