package kafka

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likectl/pkg/retry"
)

// linger is how long a shared fetch waits for more readers to join. Without this delay, every like would get its own
// fetch and database transaction.
//
// The goal is to count a like within 250 ms, and the delay uses a fifth of that time. API responses do not wait for it.
// On an idle system a like is usually not delayed at all, because a fetch is already waiting at the broker.
const linger = 50 * time.Millisecond

// poll is one fetch from one broker, shared by readers that have reached the end of their partitions. A reader that
// arrives too late to join starts a new poll, so a slow reader never delays the others.
type poll struct {
	leader  int
	from    []position
	answers []fetched // answers[i] is the result for from[i]; valid once done is closed
	done    chan struct{}
}

// add returns the index of a position in the poll. An aggregator reads a partition once for each database, and those readers
// share an answer if they are at the same offset. Otherwise add fails, because a fetch can name a partition only once.
func (p *poll) add(from position) (seat int, ok bool) {
	seat = slices.IndexFunc(p.from, func(at position) bool { return at.partition == from.partition })
	if seat >= 0 {
		return seat, p.from[seat] == from
	}
	p.from = append(p.from, from)
	return len(p.from) - 1, true
}

// polls coordinates the shared fetches of one log.
type polls struct {
	fetch   func(context.Context, []position) []fetched
	ctx     context.Context //nolint:containedctx // a poll can outlive the reader that started it
	stop    context.CancelFunc
	running sync.WaitGroup

	mu   sync.Mutex
	open []*poll // polls that readers can still join
}

func newPolls(ctx context.Context, fetch func(context.Context, []position) []fetched) *polls {
	ps := &polls{fetch: fetch}
	ps.ctx, ps.stop = context.WithCancel(context.WithoutCancel(ctx))
	return ps
}

// poll joins a fetch that is shared with other readers, and waits for the result for the given position.
func (l *Log) poll(ctx context.Context, from position) fetched {
	for {
		p, seat := l.polls.join((*l.leaders.Load())[from.partition], from)
		select {
		case <-p.done:
		case <-ctx.Done():
			return fetched{err: ctx.Err()}
		}
		if !errors.Is(p.answers[seat].err, errLeftOut) {
			return p.answers[seat]
		}
	}
}

// join adds a position to an open poll of the given leader, or starts a new poll. It returns the poll and the
// position's index in it.
func (ps *polls) join(leader int, from position) (p *poll, seat int) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.open {
		if p.leader != leader {
			continue
		}
		if seat, ok := p.add(from); ok {
			return p, seat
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
	if err != nil { // the log is closing, and a fetch would make the driver reconnect
		p.answers = slices.Repeat([]fetched{{err: err}}, len(p.from))
		return
	}
	p.answers = ps.fetch(ps.ctx, p.from)
}

// close cancels any polls that are still running, and waits for them to end.
func (ps *polls) close() {
	ps.stop()
	ps.running.Wait()
}
