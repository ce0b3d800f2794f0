package tiertest

import (
	"context"
	"sync"
	"time"
)

// turns runs checks one at a time, and lets the next one work while one waits for the cluster to
// settle. Settling takes about a second at the tiers with a log, and then serves all that wait.
type turns struct {
	settle func(context.Context) error

	turn    sync.Mutex // held by the check that works
	settled sync.Cond
	since   time.Time // when that check got its turn
	left    int       // checks that have not ended
	waiting int
	round   int
	err     error // of the last round
}

// longTurn is the duration after which a check may have left enough backlog to make the next check's reads stale.
const longTurn = 500 * time.Millisecond

// inTurns runs the checks. Each gets the function to call instead of settle.
func inTurns(ctx context.Context, settle func(context.Context) error, checks []func(settle func(context.Context) error)) {
	t := &turns{settle: settle, left: len(checks)}
	t.settled.L = &t.turn
	var all sync.WaitGroup
	for _, check := range checks {
		all.Go(func() {
			t.turn.Lock()
			defer t.turn.Unlock()
			defer func() { t.left--; t.yield(ctx) }()
			t.since = time.Now()
			check(t.wait)
		})
	}
	all.Wait()
}

func (t *turns) wait(ctx context.Context) error {
	round := t.round
	t.waiting++
	for t.yield(ctx); t.round == round; {
		t.settled.Wait()
	}
	t.since = time.Now()
	return t.err
}

// yield lets another check run, or settles the cluster if all are waiting.
func (t *turns) yield(ctx context.Context) {
	if t.waiting == 0 || t.waiting < t.left && time.Since(t.since) < longTurn {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	t.err, t.waiting = t.settle(ctx), 0
	t.round++
	t.settled.Broadcast()
}
