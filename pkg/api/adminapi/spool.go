package adminapi

import (
	"context"
	"net/http"
)

// MaxDiscard is the maximum number of ids in one discard request.
const MaxDiscard = 10_000

// Spool holds the operations that a server accepted during an outage.
type Spool interface {
	// Discard deletes spool entries that the store has rejected. It deletes the entries with the given ids, or all
	// rejected entries if there are no ids. It returns the number deleted.
	Discard(ctx context.Context, ids ...int64) (int, error)
}

// discardRequest lists the spool entries to discard. To discard every rejected entry, a client must set All. A
// request that omits IDs by mistake thus deletes nothing.
type discardRequest struct {
	IDs []int64 `json:"ids,omitempty"`
	All bool    `json:"all,omitempty"`
}

type discardAnswer struct {
	Discarded int `json:"discarded"`
}

func (h *Handler) discard(w http.ResponseWriter, r *http.Request) {
	var request discardRequest
	if !h.read(w, r, &request) {
		return
	}
	switch {
	case h.config.Spool == nil:
		h.refuse(w, http.StatusNotFound, "this server has no spool: its tier applies operations or refuses them")
		return
	case request.All == (len(request.IDs) > 0) || len(request.IDs) > MaxDiscard:
		h.refuse(w, http.StatusBadRequest, "all is %v with %d ids, want all or 1 to %d ids", request.All, len(request.IDs), MaxDiscard)
		return
	}
	n, err := h.config.Spool.Discard(r.Context(), request.IDs...)
	h.answerOr(w, err, discardAnswer{n})
}

// Discard calls [Spool.Discard] on the server, and returns the number of deleted entries.
func (c *Client) Discard(ctx context.Context, ids ...int64) (int, error) {
	answer, err := postJSON[discardAnswer](ctx, c, pathDiscard, discardRequest{ids, len(ids) == 0})
	return answer.Discarded, err
}
