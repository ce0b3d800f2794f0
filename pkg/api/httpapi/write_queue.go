package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/access/abuse"
	"likectl/pkg/base/admission"
	"likectl/pkg/likes"
)

// mutationBytes is roughly the memory of one operation in a request: its parsed form, its ids and its [write].
const mutationBytes = 640

// write checks and applies a request's mutations in their turn, and stores each result in ws. Each mutation succeeds or fails
// on its own.
func (c *call) write(ctx context.Context, ws []write, device abuse.Device, batch bool) {
	arrived, err := c.stampArrival(ws)
	if err != nil {
		refuseAll(ws, err)
		return
	}

	var turn *admission.Turn
	waits := !c.api.reactions.TryEnter()
	if waits {
		if turn = c.awaitTurn(ctx, ws, arrived, batch); turn == nil {
			return
		}
	}
	defer c.endTurn(turn, ws)

	ctx, cancel := context.WithDeadline(ctx, c.api.cfg.Limits.deadline(arrived))
	defer cancel()
	if !waits {
		ctx = c.limitRate(ctx, ws)
	}
	c.checkAndApply(ctx, ws, device, batch)
}

// stampArrival gives clicks the time by which they are ordered.
func (c *call) stampArrival(ws []write) (time.Time, error) {
	if ws[0].Op == likes.Add { // a view has no order, and is counted even if its page has gone
		return time.Now(), nil
	}
	arrived, err := c.arrival()
	for i := range ws {
		ws[i].Arrived = arrived
	}
	return arrived, err
}

func refuseAll(ws []write, err error) {
	for _, w := range remaining(ws) {
		w.result.Err = err
	}
}

// awaitTurn returns nil once it has refused all the writes. The rate limits come first, or one user could fill the queue.
func (c *call) awaitTurn(ctx context.Context, ws []write, arrived time.Time, batch bool) *admission.Turn {
	limited, cancel := c.api.withTimeout(ctx)
	c.limitRateNow(limited, ws)
	cancel()
	if !slices.ContainsFunc(ws, write.stands) {
		return nil
	}

	waiting := admission.Write{Arrived: arrived, Bytes: waitingBytes + cap(c.in) + len(ws)*mutationBytes}
	if ws[0].Op != likes.Add {
		waiting.Client = c.sender()
	}
	if ws[0].Op != likes.Add && !batch {
		waiting.Subject = c.clickSubject()
	}

	turn, err := c.api.wait(ctx, c.api.reactions, waiting)
	refuseAll(ws, err)
	return turn
}

// clickSubject names the user and the item of a click, so that two clicks on one button keep their order however
// close they are. It uses the request's own words, because text ids have no keys yet.
func (c *call) clickSubject() string {
	var click struct {
		User json.RawMessage `json:"user_id"`
		Type json.RawMessage `json:"item_type"`
		Item json.RawMessage `json:"item_id"`
	}
	_ = json.Unmarshal(c.in, &click) // the route has parsed it already
	id := func(raw []byte) []byte { return bytes.Trim(raw, `"`) }
	return fmt.Sprintf("%d %s %s %s %s", c.caller.User, c.caller.Name, id(click.User), click.Type, id(click.Item))
}

func (c *call) endTurn(turn *admission.Turn, ws []write) {
	first := slices.IndexFunc(ws, write.stands)
	if first >= 0 && ws[first].result.Outcome == likes.Accepted {
		c.api.spooled.Store(time.Now().UnixNano())
	}
	c.api.reactions.Leave(turn, first >= 0)
}

// reactionPlaces returns how many reacting requests may run. Writes to a log or the spool take longer, and need no disk of
// the database. So they get more places, and keep them while reads pile up.
func (a *API) reactionPlaces() int {
	spooling := time.Since(time.Unix(0, a.spooled.Load())) < time.Second
	if a.contract.Ack == likes.AckLogged || spooling {
		return a.cfg.Limits.withinConnections(a.cfg.Limits.MaxInFlight * 3 / 4)
	}
	return a.databasePlaces()
}
