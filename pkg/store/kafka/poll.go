package kafka

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/retry"
)

// linger is how long a shared fetch waits for more readers to join. Without this delay, every like would get its own
// fetch and database transaction.
//
// The goal is to count a like within 250 ms, and the delay uses a fifth of that time. API responses do not wait for it.
// On an idle system a like is usually not delayed at all, because a fetch is already waiting at the broker.
const linger = 50 * time.Millisecond

// seat is one reader's place in a poll.
type seat struct {
	from   position
	answer chan fetched
}

// poll is one fetch from one broker, shared by readers that have reached the end of their partitions. A reader that
// arrives too late to join starts a new poll, so a slow reader never delays the others.
type poll struct {
	leader int
	// until is the time by which every reader gets an answer, even an empty one.
	until time.Time
	from  []position
	seats [][]seat // seats[i] wait for from[i]
}

// add seats a reader. An aggregator reads a partition once for each database, and those readers share an answer if they
// are at the same offset. Otherwise add fails, because a fetch can name a partition only once.
func (p *poll) add(s seat, until time.Time) bool {
	i := slices.IndexFunc(p.from, func(at position) bool { return at.partition == s.from.partition })
	switch {
	case i < 0:
		p.from = append(p.from, s.from)
		p.seats = append(p.seats, []seat{s})
	case p.from[i] == s.from:
		p.seats[i] = append(p.seats[i], s)
	default:
		return false
	}
	if until.Before(p.until) {
		p.until = until
	}
	return true
}

// fetcher reads several partitions from one broker, which may hold the request for the given time.
type fetcher func(ctx context.Context, from []position, wait time.Duration) []fetched

// polls coordinates the shared fetches of one log.
type polls struct {
	fetch   fetcher
	ctx     context.Context //nolint:containedctx // a poll can outlive the reader that started it
	stop    context.CancelFunc
	running sync.WaitGroup

	mu   sync.Mutex
	open []*poll // polls that readers can still join
}

func newPolls(ctx context.Context, fetch fetcher) *polls {
	ps := &polls{fetch: fetch}
	ps.ctx, ps.stop = context.WithCancel(context.WithoutCancel(ctx))
	return ps
}

// poll joins a fetch that is shared with other readers, and waits for the result for the given position.
func (l *Log) poll(ctx context.Context, from position) fetched {
	for {
		answer := l.polls.await(ctx, (*l.leaders.Load())[from.partition], from)
		if !errors.Is(answer.err, errLeftOut) {
			return answer
		}
	}
}

func (ps *polls) await(ctx context.Context, leader int, from position) fetched {
	s := seat{from: from, answer: make(chan fetched, 1)}
	ps.join(leader, s, time.Now().Add(linger+idle))
	select {
	case answer := <-s.answer:
		return answer
	case <-ctx.Done():
		return fetched{err: ctx.Err()}
	}
}

// join seats a reader in an open poll of the given leader, or starts a new poll.
func (ps *polls) join(leader int, s seat, until time.Time) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.open {
		if p.leader == leader && p.add(s, until) {
			return
		}
	}
	p := &poll{leader: leader, until: until}
	p.add(s, until)
	ps.open = append(ps.open, p)
	ps.running.Go(func() { ps.run(p) })
}

// run fetches for all readers of a poll. Those without news move on to the next poll while there is time. Otherwise a
// record in one partition would wake the readers of all.
func (ps *polls) run(p *poll) {
	answers := ps.fetchAfterLinger(p)
	timeLeft := time.Until(p.until) > linger
	for i, answer := range answers {
		quiet := answer.err == nil && len(answer.batches) == 0 && answer.high == p.from[i].offset
		for _, s := range p.seats[i] {
			if quiet && timeLeft {
				ps.join(p.leader, s, p.until)
			} else {
				s.answer <- answer
			}
		}
	}
}

func (ps *polls) fetchAfterLinger(p *poll) []fetched {
	err := retry.Sleep(ps.ctx, linger)
	ps.mu.Lock()
	ps.open = slices.DeleteFunc(ps.open, func(open *poll) bool { return open == p })
	ps.mu.Unlock()
	if err != nil { // the log is closing, and a fetch would make the driver reconnect
		return slices.Repeat([]fetched{{err: err}}, len(p.from))
	}
	return ps.fetch(ps.ctx, p.from, max(time.Until(p.until), 0))
}

// close cancels any polls that are still running, and waits for them to end.
func (ps *polls) close() {
	ps.stop()
	ps.running.Wait()
}
