package client

import (
	"context"
	"errors"
	"net/http"

	"likectl/pkg/likes"
)

// entry is the JSON form of a mutation or an item in a request.
type entry struct {
	UserID   string `json:"user_id,omitempty"`
	ItemID   string `json:"item_id"`
	ItemType string `json:"item_type"`
	Action   string `json:"action,omitempty"`
	Counter  string `json:"counter,omitempty"`
	EventID  string `json:"event_id,omitempty"`
}

type batchQuery struct {
	Ops []entry `json:"ops"`
}

// applied is the response to a mutation, or one entry of a batch response.
type applied struct {
	Status string `json:"status"`
	Count  *int64 `json:"count"`
	Hidden bool   `json:"hidden"`
	problem
}

type batchAnswer struct {
	Results []applied `json:"results"`
}

// Apply implements [likes.Service]. With a user token, it sends one request per mutation. With a service token, it
// sends the mutations as one batch, except for events such as views and shares.
//
// Mutations of the same edge or tally are sent in order. If one fails with ErrUncertain, it may still be in progress.
// The later mutations of that edge or tally are then not sent, because the server could apply them out of order.
func (c *Client) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	out := make([]likes.Result, len(ms))
	sizeErr := likes.CheckApply(len(ms))
	var operations, events []int
	for i, m := range ms {
		err := sizeErr
		if err == nil {
			err = c.check(m)
		}
		switch {
		case err != nil:
			out[i].Err = err
		case m.Op == likes.Add:
			events = append(events, i)
		default:
			operations = append(operations, i)
		}
	}

	// Each group holds indexes into ms. Groups are sent concurrently.
	batch := c.cfg.User == 0 && len(operations) > 1
	var groups [][]int
	if batch {
		groups = append(groups, operations)
	} else {
		groups = groupByEdge(ms, operations)
	}
	groups = append(groups, groupByEdge(ms, events)...)

	each(len(groups), func(n int) {
		if batch && n == 0 {
			c.batch(ctx, ms, groups[n], out)
		} else {
			c.oneByOne(ctx, ms, groups[n], out)
		}
	})
	return out
}

// check returns ErrInvalid for a mutation that the API would reject or cannot
// express.
func (c *Client) check(m likes.Mutation) error {
	if err := m.Validate(); err != nil {
		return err
	}
	switch own := c.cfg.User; {
	case m.Fixed != 0:
		return likes.Errorf(likes.ErrInvalid, "a replay of %v: the API does not accept replays; use likectl import", m.Edge)
	case !m.LikedAt.IsZero():
		return likes.Errorf(likes.ErrInvalid, "liked_at of %v: the API does not accept it; use likectl import for past likes", m.Edge)
	case m.After != 0:
		return likes.Errorf(likes.ErrInvalid, "after clock of %v: a client has no clocks, only versions; see Client.After", m.Edge)
	case own != 0 && m.Edge.User != own && (m.Op != likes.Add || m.Edge.User != 0):
		return errOther(m.Edge.User, own)
	}
	return c.checkType(m.Edge.Item.Type)
}

func errOther(user, own likes.UserID) error {
	return likes.Errorf(likes.ErrInvalid, "user %d: the token belongs to user %d and cannot act for anyone else", user, own)
}

func (c *Client) checkType(t likes.ItemType) error {
	if known, _ := c.types.Type(c.types.Name(t)); known == t && t != 0 {
		return nil
	}
	return likes.Errorf(likes.ErrInvalid, "item_type %d: the server has no type with that number", t)
}

// groupByEdge groups the given indexes of ms by edge or tally. The mutations within a group must be sent in order.
func groupByEdge(ms []likes.Mutation, at []int) [][]int {
	var rows [][]int
	by := make(map[likes.Edge]int, len(at))
	for _, i := range at {
		key := ms[i].Edge
		if ms[i].Op == likes.Add {
			key.User = 0 // group events by item and counter, regardless of the user
		}
		n, ok := by[key]
		if !ok {
			n = len(rows)
			by[key] = n
			rows = append(rows, nil)
		}
		rows[n] = append(rows[n], i)
	}
	return rows
}

func (c *Client) oneByOne(ctx context.Context, ms []likes.Mutation, at []int, out []likes.Result) {
	for n, i := range at {
		out[i] = c.one(ctx, ms[i])
		if !errors.Is(out[i].Err, likes.ErrUncertain) {
			continue
		}
		for _, later := range at[n+1:] {
			out[later].Err = likes.Errorf(likes.ErrUnavailable, "%v: not sent, nothing was applied: an earlier operation is uncertain", ms[later].Edge)
		}
		return
	}
}

// route returns the method and path of a mutation.
func route(m likes.Mutation) (method, path string) {
	method = http.MethodPost
	if m.Op == likes.Clear {
		method = http.MethodDelete
	}
	switch m.Edge.Counter {
	case likes.Saves:
		return method, "/v1/save"
	case likes.Views:
		return method, "/v1/view"
	case likes.Shares:
		return method, "/v1/share"
	default:
		if m.Op == likes.Add {
			return method, "/v1/view"
		}
		return method, "/v1/like"
	}
}

func (c *Client) entryOf(m likes.Mutation) entry {
	e := entry{ItemID: c.itemID(m.Edge.Item), ItemType: c.types.Name(m.Edge.Item.Type)}
	if c.cfg.User == 0 { // the API rejects user_id with a user token
		e.UserID = c.userID(m.Edge.User)
	}
	if m.Edge.Counter.IsConfigured() {
		e.Counter = c.counterName(m.Edge.Counter)
	}
	if m.Op == likes.Add {
		e.EventID = m.Event.String()
	}
	return e
}

func (c *Client) one(ctx context.Context, m likes.Mutation) likes.Result {
	q := request{body: c.entryOf(m), header: "Like-Version", tokens: c.after, write: true}
	if m.Op == likes.Add {
		q.tokens = nil // events have no order
	}
	q.method, q.path = route(m)
	var a applied
	header, err := c.call(ctx, q, &a)
	if err != nil {
		return likes.Result{Err: err}
	}
	return a.result(&q, m, likes.Mark(header.Get("Like-Version")))
}

// batch sends operations as one request.
func (c *Client) batch(ctx context.Context, ms []likes.Mutation, at []int, out []likes.Result) {
	body := batchQuery{Ops: make([]entry, len(at))}
	for n, i := range at {
		body.Ops[n] = c.entryOf(ms[i])
		body.Ops[n].Action = ms[i].Op.String()
		body.Ops[n].Counter = c.counterName(ms[i].Edge.Counter)
	}
	q := request{method: http.MethodPost, path: "/v1/likes:batch", body: body, header: "Like-Version", tokens: c.after, write: true}
	var a batchAnswer
	_, err := c.call(ctx, q, &a)
	if err == nil && len(a.Results) != len(at) {
		err = q.unclear("%d results for %d operations", len(a.Results), len(at))
	}
	for n, i := range at {
		if err != nil {
			out[i].Err = err
			continue
		}
		out[i] = a.Results[n].result(&q, ms[i], "")
	}
}

// result converts the response into the result of m.
func (a *applied) result(q *request, m likes.Mutation, token likes.Mark) likes.Result {
	r := likes.Result{Version: likes.Version{Edge: m.Edge, Mark: token}}
	switch {
	case a.Code != "":
		return likes.Result{Err: a.err(q, 0)}
	case a.Status == "accepted":
		r.Outcome = likes.Accepted
	case a.Status == "superseded":
		r.Outcome = likes.Superseded
	case a.Status == "liked", a.Status == "unliked", a.Status == "saved", a.Status == "unsaved", a.Status == "counted":
		r.Outcome = likes.Changed
	case a.Status == "already_liked", a.Status == "not_liked", a.Status == "already_saved", a.Status == "not_saved", a.Status == "duplicate":
		r.Outcome = likes.Unchanged
	default:
		return likes.Result{Err: q.unclear("the response has the status %.40q", a.Status)}
	}
	switch {
	case a.Hidden:
		r.Count.Err = errHidden(m.Edge.Item)
	case a.Count == nil:
		r.Count.Err = likes.Errorf(likes.ErrUnavailable, "%v: the response has no count", q)
	default:
		r.Count = likes.Count{N: *a.Count, Source: likes.FromStore}
	}
	return r
}

func errHidden(item likes.Item) error {
	return likes.Errorf(ErrHidden, "the counts of item %d:%d are visible only to its owner", item.Type, item.ID)
}
