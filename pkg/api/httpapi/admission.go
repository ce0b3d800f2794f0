package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"likectl/pkg/base/admission"
	"likectl/pkg/likes"
)

// effect says what a route does. The method does not, since reads of many items use POST.
type effect int

const (
	readOnly effect = iota
	// polling is a read that may be idle for long.
	polling
	// clicking sets or clears one reaction of one user.
	clicking
	// counting adds views or shares, which count even if their page has gone.
	counting
	// mutating is any other write.
	mutating
)

func (e effect) writes() bool { return e >= clicking }

const (
	// narrowPlaces is how many writes run while reads pile up. More would fill the statements that they share with feeds.
	narrowPlaces = 32
	// waitingBytes is roughly the memory of a waiting request without its body: a goroutine and a connection's buffers.
	waitingBytes = 32 << 10
)

// newWriteQueue returns the queue of the writes. Those that go to a log take longer, and need no disk of the database.
// So they get more places, and keep them.
func newWriteQueue(limits Limits, ack likes.Ack, reads *admission.Reads) *admission.Queue {
	places := func() int {
		switch {
		case ack == likes.AckLogged:
			return max(limits.MaxInFlight*3/4, 1)
		case reads.PileUp():
			return min(max(limits.MaxInFlight/4, 1), narrowPlaces)
		default:
			return max(limits.MaxInFlight/4, 1)
		}
	}
	return admission.NewQueue(admission.QueueConfig{
		Places:      places,
		MaxWait:     limits.MaxWriteWait,
		MaxBytes:    limits.MaxWaitingWrites * waitingBytes,
		StallAfter:  limits.RequestTimeout,
		StalledWait: limits.MaxWait,
	})
}

// admitRead serves a read once it has a place.
func (a *API) admitRead(ctx context.Context, c *call, rt *route) error {
	if err := a.reads.Enter(ctx); err != nil {
		return err
	}
	defer a.reads.Leave()

	if rt.effect != polling {
		began := a.cfg.Reads.Begin(time.Now())
		defer a.cfg.Reads.End(began)
	}
	return a.handle(ctx, c, rt)
}

// admitWrite serves a write in its turn.
func (a *API) admitWrite(ctx context.Context, c *call, rt *route) (err error) {
	var turn *admission.Turn
	waits := !a.writes.TryEnter()
	if waits {
		turn, err = a.writes.Enter(ctx, c.waitingWrite(rt))
		if err != nil {
			return err
		}
	}
	defer func() { a.writes.Leave(turn, err == nil) }()

	if waits { // the store may have changed meanwhile
		if err := a.checkCatalog(ctx); err != nil {
			return err
		}
	}
	return a.handle(ctx, c, rt)
}

func (c *call) waitingWrite(rt *route) admission.Write {
	w := admission.Write{Bytes: waitingBytes + cap(c.in)}
	if rt.effect != counting {
		w.Client = c.sender()
	}
	if rt.effect == clicking {
		w.Subject = c.clickSubject()
	}
	return w
}

// clickSubject names the user and the item of a click, so that two clicks on one button keep their order.
func (c *call) clickSubject() string {
	var click struct {
		User json.RawMessage `json:"user_id"`
		Type json.RawMessage `json:"item_type"`
		Item json.RawMessage `json:"item_id"`
	}
	if json.Unmarshal(c.in, &click) != nil {
		return "" // the route refuses it
	}
	id := func(raw []byte) []byte { return bytes.Trim(raw, `"`) }
	return fmt.Sprintf("%d %s %s %s %s", c.caller.User, c.caller.Name, id(click.User), click.Type, id(click.Item))
}

// RefuseWaiting answers the waiting writes with 503, and lets no further one wait. It is for a server that stops.
func (a *API) RefuseWaiting() { a.writes.Close() }

// Waiting returns the number of requests queued for admission.
func (a *API) Waiting() int { return a.reads.Waiting() + a.writes.Waiting() }
