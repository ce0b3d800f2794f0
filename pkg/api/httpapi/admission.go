package httpapi

import (
	"context"
	"time"

	"likectl/pkg/api/httpserver"
	"likectl/pkg/base/admission"
)

// effect says what a route does. The method does not, since reads of many items use POST.
type effect int

const (
	// undeclared is for the refusal of an unknown route. No route of the API may have it.
	undeclared effect = iota
	readOnly
	// polling is a read that may be idle for long.
	polling
	// reacting changes likes or other counters. It waits for its turn in [call.write], once it is known to be valid.
	reacting
	// managing changes items, blocks, follows or users. It has a queue of its own, so that no burst of likes delays it.
	managing
)

// kind returns the label by which the dashboard, the commands, Grafana and the alerts tell reads from writes.
func (e effect) kind() string {
	return [...]string{undeclared: "other", readOnly: "read", polling: "read", reacting: "write", managing: "write"}[e]
}

const (
	// narrowPlaces is how many writes run while reads pile up. More would fill the statements that they share with feeds.
	narrowPlaces = 32
	// waitingBytes is the memory of a waiting request without its body.
	waitingBytes = httpserver.ConnBytes
)

// openQueues makes the queues of the writes. The managing ones get a quarter as much room for waiting.
func (a *API) openQueues() {
	limits := a.cfg.Limits
	cfg := admission.QueueConfig{
		Places:      a.reactionPlaces,
		MaxWait:     limits.MaxWriteWait,
		MaxBytes:    limits.MaxWaitingWrites * waitingBytes,
		StallAfter:  limits.RequestTimeout,
		StalledWait: limits.MaxWait,
	}
	a.reactions = admission.NewQueue(cfg)

	cfg.Places = a.databasePlaces
	cfg.MaxBytes /= 4
	a.management = admission.NewQueue(cfg)
}

// databasePlaces returns how many writes of a queue may go to the database at once.
func (a *API) databasePlaces() int {
	places := a.cfg.Limits.withinConnections(a.cfg.Limits.MaxInFlight / 4)
	if a.cfg.Reads.PileUp() {
		return min(places, narrowPlaces)
	}
	return places
}

// withinConnections limits the places of writes, which must leave connections to the reads as the waiting ones do.
func (l *Limits) withinConnections(places int) int { return max(min(places, l.MaxWaitingWrites/2), 1) }

// longestWrite returns the time after its arrival within which a write is answered.
func (l *Limits) longestWrite() time.Duration { return l.MaxWriteWait + l.RequestTimeout }

// deadline returns when a write that begins now must end.
func (l *Limits) deadline(arrived time.Time) time.Time {
	now := time.Now()
	return now.Add(min(l.RequestTimeout, l.longestWrite()-now.Sub(arrived)))
}

// admit serves a request once it has a place.
func (a *API) admit(ctx context.Context, c *call, rt *route) error {
	if c.names.text.Any() {
		ctx = c.names.text.WithKnown(ctx, &c.names.known)
	}

	switch rt.effect {
	case reacting:
		return rt.serve(ctx, c)
	case managing:
		return a.admitManaging(ctx, c, rt)
	default:
		return a.admitRead(ctx, c, rt)
	}
}

func (a *API) admitRead(ctx context.Context, c *call, rt *route) error {
	if err := a.reads.Enter(ctx); err != nil {
		return err
	}
	defer a.reads.Leave()

	if rt.effect != polling {
		began := a.cfg.Reads.Begin(time.Now())
		defer a.cfg.Reads.End(began)
	}
	if a.cfg.Guard.External() {
		ctx = a.cfg.Reads.With(ctx)
	}
	ctx, cancel := a.withTimeout(ctx)
	defer cancel()
	return rt.serve(ctx, c)
}

func (a *API) admitManaging(ctx context.Context, c *call, rt *route) (err error) {
	var turn *admission.Turn
	if !a.management.TryEnter() {
		turn, err = a.wait(ctx, a.management, admission.Write{Arrived: time.Now(), Bytes: waitingBytes + cap(c.in), Client: c.sender()})
		if err != nil {
			return err
		}
	}
	defer func() { a.management.Leave(turn, err == nil) }()

	ctx, cancel := a.withTimeout(ctx)
	defer cancel()
	return rt.serve(ctx, c)
}

// wait returns when it is a write's turn. After a success, leave the queue.
func (a *API) wait(ctx context.Context, q *admission.Queue, w admission.Write) (*admission.Turn, error) {
	turn, err := q.Enter(ctx, w)
	if err != nil {
		return nil, err
	}
	if err := a.checkCatalog(ctx); err != nil { // the store may have changed meanwhile
		q.Leave(turn, false)
		return nil, err
	}
	return turn, nil
}

// withTimeout limits the calls of an admitted request. ReadTimeout covers receiving the body.
func (a *API) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, a.cfg.Limits.RequestTimeout)
}

// RefuseWaiting answers the waiting writes with 503, and lets no further one wait. It is for a server that stops.
func (a *API) RefuseWaiting() {
	a.reactions.Close()
	a.management.Close()
}

// Waiting returns the number of requests queued for admission.
func (a *API) Waiting() int {
	return a.reads.Waiting() + a.reactions.Waiting() + a.management.Waiting()
}
