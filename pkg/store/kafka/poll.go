package kafka

import (
	"context"
	"slices"
	"sync"
	"time"

	"likectl/pkg/retry"
)

// linger is how long a poll waits for readers to join. Without it, every like
// would get its own fetch and transaction. It uses a fifth of the 250 ms budget
// for counting a like, and does not delay responses. On an idle system a poll
// is usually already waiting at the broker, so a like is read immediately.
const linger = 50 * time.Millisecond

// poll is one fetch shared by a broker's caught-up readers. A reader that
// misses it starts another, so a slow reader never delays the rest.
type poll struct {
	leader  int
	from    []position
	answers []fetched // by position, once done is closed
	done    chan struct{}
}

// polls coordinates the shared fetches of one log.
type polls struct {
	fetch   func(context.Context, []position) []fetched
	ctx     context.Context //nolint:containedctx // of all polls: they outlive the readers that began them
	stop    context.CancelFunc
	running sync.WaitGroup

	mu   sync.Mutex
	open []*poll // can still be joined
}

func newPolls(ctx context.Context, fetch func(context.Context, []position) []fetched) *polls {
	ps := &polls{fetch: fetch}
	ps.ctx, ps.stop = context.WithCancel(context.WithoutCancel(ctx))
	return ps
}

// poll fetches together with other readers.
func (l *Log) poll(ctx context.Context, from position) fetched {
	p, seat := l.polls.join((*l.leaders.Load())[from.partition], from)
	select {
	case <-p.done:
		return p.answers[seat]
	case <-ctx.Done():
		return fetched{err: ctx.Err()}
	}
}

// join adds a position to a poll for its leader and returns its index there. A
// fetch can name a partition only once, so two readers of one partition join
// different polls.
func (ps *polls) join(leader int, from position) (p *poll, seat int) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.open {
		if p.leader == leader && !slices.ContainsFunc(p.from, func(at position) bool { return at.partition == from.partition }) {
			p.from = append(p.from, from)
			return p, len(p.from) - 1
		}
	}
	p = &poll{leader: leader, from: []position{from}, done: make(chan struct{})}
	ps.open = append(ps.open, p)
	ps.running.Go(func() { ps.run(p) })
	return p, 0
}

// run waits for readers to join, and then fetches for all of them.
func (ps *polls) run(p *poll) {
	defer close(p.done)
	err := retry.Sleep(ps.ctx, linger)
	ps.mu.Lock()
	ps.open = slices.DeleteFunc(ps.open, func(open *poll) bool { return open == p })
	ps.mu.Unlock()
	if err != nil { // a request would make the driver connect again
		p.answers = slices.Repeat([]fetched{{err: err}}, len(p.from))
		return
	}
	p.answers = ps.fetch(ps.ctx, p.from)
}

// close ends the polls that readers have left behind.
func (ps *polls) close() {
	ps.stop()
	ps.running.Wait()
}
