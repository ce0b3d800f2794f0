package simtest

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// orderedGap is the gap from which the manual orders two clicks: 0.3 s, and the errors of two clocks that [Node.Skewed] sets.
const orderedGap = 300*time.Millisecond + 4*20*time.Millisecond

// Queues stands for the queues of two instances, in which clicks wait for up to 20 s. The last click must still win.
type Queues struct {
	World *World
	// Instance returns the service of the instance 0 or 1.
	Instance func(n int) likes.Service
	// Unstamped leaves out the times of arrival.
	Unstamped bool

	mu    sync.Mutex
	edges int
	last  map[likes.Edge]bool
}

// Click makes a new user click a few times. Some wait for the responses, and others give up early.
func (q *Queues) Click(ctx context.Context, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	e := q.newEdge()
	op := likes.Set + likes.Op(rng.IntN(2))

	var earlier sync.WaitGroup
	defer earlier.Wait()
	for range 1 + rng.IntN(4) {
		m, instance, wait := likes.Mutation{Op: op, Edge: e}, rng.IntN(2), waitOf(rng)
		var result likes.Result
		answered := make(chan struct{})
		earlier.Go(func() {
			defer close(answered)
			result = q.send(ctx, instance, m, wait)
		})

		if rng.IntN(3) > 0 {
			<-time.After(orderedGap + time.Duration(rng.Int64N(int64(time.Second))*rng.Int64N(2)))
		} else if <-answered; result.Err != nil {
			<-time.After(orderedGap)
		}
		op = likes.Set + likes.Clear - op
	}

	result := q.send(ctx, rng.IntN(2), likes.Mutation{Op: op, Edge: e}, waitOf(rng))
	if result.Outcome == likes.Superseded {
		q.World.Wrong("the last click is superseded")
	}
	if result.Err == nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.last[e] = op == likes.Set
	}
}

func waitOf(rng *rand.Rand) time.Duration {
	longest := [...]time.Duration{1, 500 * time.Millisecond, 20 * time.Second}[rng.IntN(3)]
	return time.Duration(rng.Int64N(int64(longest)))
}

func (q *Queues) newEdge() likes.Edge {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.last == nil {
		q.last = map[likes.Edge]bool{}
	}
	q.edges++
	return likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 98}, User: likes.UserID(500 + q.edges)}
}

func (q *Queues) send(ctx context.Context, instance int, m likes.Mutation, wait time.Duration) likes.Result {
	if !q.Unstamped {
		m.Arrived = time.Now()
	}
	<-time.After(wait)
	result := q.Instance(instance).Apply(ctx, []likes.Mutation{m})[0]
	q.World.Say("instance %d answers %v of user %d after a wait of %v: %+v", instance, m.Op, m.Edge.User, wait, result)
	return result
}

// Judge compares the stored edges with the last clicks, once all is applied.
func (q *Queues) Judge(isLiked func(likes.Edge) bool) {
	for e, liked := range q.last {
		if isLiked(e) != liked {
			q.World.Say("user %d should have the state %t", e.User, liked)
			q.World.Wrong("a click that has waited undoes a later one")
		}
	}
}
