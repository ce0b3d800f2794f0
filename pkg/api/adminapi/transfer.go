package adminapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	pathContents = "/admin/v1/contents"
	pathTotals   = "/admin/v1/starting_totals"
)

type startingTotal struct {
	key
	N int64 `json:"count,string"`
}

type totalsRequest struct {
	Totals []startingTotal `json:"totals"`
}

type totalsAnswer struct {
	Changed []bool `json:"changed"`
	Error   *fault `json:"error,omitempty"`
}

func (h *Handler) handleTransfer() {
	if h.config.Transfer == nil {
		return
	}
	h.mux.HandleFunc("GET "+pathContents, func(w http.ResponseWriter, r *http.Request) {
		contents, err := h.config.Transfer.Contents(r.Context())
		h.answerOr(w, err, contents)
	})
	post(h, pathTotals, h.setTotals)
}

func (h *Handler) setTotals(ctx context.Context, request totalsRequest) (totalsAnswer, error) {
	totals := make([]store.StartingTotal, len(request.Totals))
	for i, t := range request.Totals {
		totals[i] = store.StartingTotal{Key: t.store(), N: t.N}
	}
	if err := store.CheckStartingTotals(totals); err != nil {
		return totalsAnswer{}, fmt.Errorf("%w; nothing was applied", err)
	}
	changed, err := h.config.Transfer.SetStartingTotals(ctx, totals)
	return totalsAnswer{changed, newFault(err)}, nil
}

var _ store.Transfer = (*Client)(nil)

// Contents implements [store.Transfer].
func (c *Client) Contents(ctx context.Context) (contents store.Contents, err error) {
	err = c.call(ctx, http.MethodGet, pathContents, nil, &contents)
	return contents, err
}

// SetStartingTotals implements [store.Transfer].
func (c *Client) SetStartingTotals(ctx context.Context, totals []store.StartingTotal) ([]bool, error) {
	request := totalsRequest{make([]startingTotal, len(totals))}
	for i, t := range totals {
		request.Totals[i] = startingTotal{newKey(t.Key), t.N}
	}
	answer, err := postJSON[totalsAnswer](ctx, c, pathTotals, request)
	if err := cmp.Or(err, answer.Error.err()); err != nil {
		return nil, err
	}
	if len(answer.Changed) != len(totals) {
		return nil, likes.Errorf(likes.ErrUncertain, "%d answers to %d totals", len(answer.Changed), len(totals))
	}
	return answer.Changed, nil
}
