package adminapi

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"time"

	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// These are the routes under pathErasures. Each calls one method of [erase.Registry]. `likectl erase` requests each
// step of an erasure separately, so the command sets the pace and can be interrupted. User ids are sent in request
// bodies, because URL paths often end up in logs.
const (
	callBegin      = "begin"
	callStep       = "step"
	callRecord     = "record"
	callUnfinished = "unfinished"
	callRemains    = "remains"
	callReceipt    = "receipt"
	callVerify     = "verify"
)

// userID wraps a likes.UserID, so that JSON encodes it as a string even inside a list.
type userID struct {
	ID int64 `json:"id,string"`
}

func userIDs(users []likes.UserID) []userID {
	out := make([]userID, len(users))
	for i, u := range users {
		out[i] = userID{int64(u)}
	}
	return out
}

func usersOf(ids []userID) []likes.UserID {
	out := make([]likes.UserID, len(ids))
	for i, id := range ids {
		out[i] = likes.UserID(id.ID)
	}
	return out
}

type beginRequest struct {
	Users []userID `json:"users"`
	Into  int64    `json:"into,string"`
}

type beginAnswer struct{}

// erasureRequest names one user. Only the step route uses Limit, and only the verify route uses Receipt.
type erasureRequest struct {
	User    int64          `json:"user_id,string"`
	Limit   int            `json:"limit,omitempty"`
	Receipt *erase.Receipt `json:"receipt,omitempty"`
}

func (e erasureRequest) user() likes.UserID { return likes.UserID(e.User) }

// erasure is the JSON form of [store.Erasure].
type erasure struct {
	Hash       string    `json:"user_hash"`
	Begun      time.Time `json:"begun_at"`    // zero if the erasure has been requested but has not begun
	Finished   time.Time `json:"finished_at"` // zero until the erasure has finished
	Merged     bool      `json:"merged"`
	Into       int64     `json:"into,string,omitempty"`
	Edges      int64     `json:"edges"`
	Tombstones int64     `json:"tombstones"`
	Relations  int64     `json:"relations"`
	Waits      int64     `json:"waits,omitempty"`
}

func newErasure(e store.Erasure) erasure {
	return erasure{e.User.String(), e.Begun, e.Finished, e.Merged, int64(e.Into), e.Edges, e.Tombstones, e.Relations, e.Waits}
}

func (e erasure) store() (store.Erasure, error) {
	out := store.Erasure{
		Begun: e.Begun, Finished: e.Finished, Merged: e.Merged, Into: likes.UserID(e.Into), Edges: e.Edges, Tombstones: e.Tombstones, Relations: e.Relations,
		Waits: e.Waits,
	}
	if n, err := hex.Decode(out.User[:], []byte(e.Hash)[:min(len(e.Hash), 2*len(out.User))]); err != nil || n != len(out.User) {
		return out, fmt.Errorf("%.40q is not a user hash", e.Hash)
	}
	return out, nil
}

// recordAnswer is the response with the state of a user's erasure. Record is nil if no erasure has begun.
type recordAnswer struct {
	Record *erasure `json:"record,omitempty"`
}

type unfinishedRequest struct {
	Limit int `json:"limit"`
}

type unfinishedAnswer struct {
	Users []userID `json:"users"`
}

type remainsAnswer struct {
	Edges      int64 `json:"edges"`
	Tombstones int64 `json:"tombstones"`
	Relations  int64 `json:"relations"`
}

// receiptAnswer is the response with an erasure's receipt. Error is set if the erasure is unknown or has not finished.
type receiptAnswer struct {
	Receipt erase.Receipt `json:"receipt"`
	Error   *fault        `json:"error,omitempty"`
}

type verifyAnswer struct {
	Findings []erase.Finding `json:"findings"`
}

// handleErasures adds the routes below pathErasures.
func (h *Handler) handleErasures() {
	handle(h, callBegin, func(ctx context.Context, r beginRequest) (beginAnswer, error) {
		if n := len(r.Users); n < 1 || n > store.MaxErase {
			return beginAnswer{}, likes.Errorf(likes.ErrInvalid, "%d users, want 1 to %d", n, store.MaxErase)
		}
		return beginAnswer{}, h.config.Erasures.BeginErase(ctx, usersOf(r.Users), likes.UserID(r.Into))
	})

	handle(h, callStep, func(ctx context.Context, r erasureRequest) (erasure, error) {
		if r.Limit < 1 || r.Limit > store.MaxErase {
			return erasure{}, likes.Errorf(likes.ErrInvalid, "a step of %d rows, want 1 to %d", r.Limit, store.MaxErase)
		}
		e, err := h.config.Erasures.StepErase(ctx, r.user(), r.Limit)
		return newErasure(e), err
	})

	handle(h, callRecord, func(ctx context.Context, r erasureRequest) (recordAnswer, error) {
		e, begun, err := h.config.Erasures.Erasure(ctx, r.user())
		if err != nil || !begun {
			return recordAnswer{}, err
		}
		record := newErasure(e)
		return recordAnswer{&record}, nil
	})

	handle(h, callUnfinished, func(ctx context.Context, r unfinishedRequest) (unfinishedAnswer, error) {
		if r.Limit < 1 || r.Limit > store.MaxErase {
			return unfinishedAnswer{}, likes.Errorf(likes.ErrInvalid, "%d users, want 1 to %d", r.Limit, store.MaxErase)
		}
		users, err := h.config.Erasures.Unfinished(ctx, r.Limit)
		return unfinishedAnswer{userIDs(users)}, err
	})

	handle(h, callRemains, func(ctx context.Context, r erasureRequest) (remainsAnswer, error) {
		left, err := h.config.Erasures.Remains(ctx, r.user())
		return remainsAnswer(left), err
	})

	handle(h, callReceipt, func(ctx context.Context, r erasureRequest) (receiptAnswer, error) {
		receipt, err := h.config.Erasures.Receipt(ctx, r.user())
		if errors.Is(err, likes.ErrNotFound) || errors.Is(err, likes.ErrNotYet) {
			return receiptAnswer{Error: newFault(err)}, nil
		}
		return receiptAnswer{Receipt: receipt}, err
	})

	handle(h, callVerify, func(ctx context.Context, r erasureRequest) (verifyAnswer, error) {
		found, err := h.config.Erasures.Verify(ctx, r.user(), r.Receipt)
		return verifyAnswer{found}, err
	})
}

// handle registers one route. It rejects an invalid user id before calling the store.
func handle[Request, Answer any](h *Handler, call string, do func(context.Context, Request) (Answer, error)) {
	post(h, pathErasures+call, func(ctx context.Context, request Request) (answer Answer, err error) {
		if e, ok := any(request).(erasureRequest); ok && e.User < 1 {
			return answer, likes.Errorf(likes.ErrInvalid, "user_id is %d, want an id above 0", e.User)
		}
		return do(ctx, request)
	})
}

var _ erase.Registry = (*Client)(nil)

// BeginErase implements [store.Eraser].
func (c *Client) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	return c.call(ctx, http.MethodPost, pathErasures+callBegin, beginRequest{userIDs(users), int64(into)}, &beginAnswer{})
}

// StepErase implements [store.Eraser].
func (c *Client) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	var answer erasure
	if err := c.call(ctx, http.MethodPost, pathErasures+callStep, erasureRequest{User: int64(user), Limit: limit}, &answer); err != nil {
		return store.Erasure{}, err
	}
	return answer.store()
}

// Erasure implements [store.Eraser].
func (c *Client) Erasure(ctx context.Context, user likes.UserID) (store.Erasure, bool, error) {
	answer, err := postJSON[recordAnswer](ctx, c, pathErasures+callRecord, erasureRequest{User: int64(user)})
	if err != nil || answer.Record == nil {
		return store.Erasure{}, false, err
	}
	e, err := answer.Record.store()
	return e, err == nil, err
}

// Unfinished implements [store.Eraser].
func (c *Client) Unfinished(ctx context.Context, limit int) ([]likes.UserID, error) {
	answer, err := postJSON[unfinishedAnswer](ctx, c, pathErasures+callUnfinished, unfinishedRequest{limit})
	return usersOf(answer.Users), err
}

// Remains implements [store.Eraser].
func (c *Client) Remains(ctx context.Context, user likes.UserID) (store.Remains, error) {
	answer, err := postJSON[remainsAnswer](ctx, c, pathErasures+callRemains, erasureRequest{User: int64(user)})
	return store.Remains(answer), err
}

// Receipt implements [erase.Registry].
func (c *Client) Receipt(ctx context.Context, user likes.UserID) (erase.Receipt, error) {
	answer, err := postJSON[receiptAnswer](ctx, c, pathErasures+callReceipt, erasureRequest{User: int64(user)})
	return answer.Receipt, cmp.Or(err, answer.Error.err())
}

// Verify implements [erase.Registry].
func (c *Client) Verify(ctx context.Context, user likes.UserID, r *erase.Receipt) ([]erase.Finding, error) {
	answer, err := postJSON[verifyAnswer](ctx, c, pathErasures+callVerify, erasureRequest{User: int64(user), Receipt: r})
	return answer.Findings, err
}
