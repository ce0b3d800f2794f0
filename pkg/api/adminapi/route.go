package adminapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"likectl/pkg/likes"
)

// post adds a route with a JSON request and a JSON response.
func post[Request, Answer any](h *Handler, path string, do func(context.Context, Request) (Answer, error)) {
	h.mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var request Request
		if !h.read(w, r, &request) {
			return
		}
		control := http.NewResponseController(w) // merging items or waiting for the log may outlast the server's timeouts
		_, _ = control.SetReadDeadline(time.Time{}), control.SetWriteDeadline(time.Time{})
		answer, err := do(r.Context(), request)
		_ = control.SetWriteDeadline(time.Now().Add(sendTimeout))
		h.answerOr(w, err, answer)
	})
}

// answerOr sends body if err is nil. Otherwise it sends a status that the client maps back
// to the error's kind.
func (h *Handler) answerOr(w http.ResponseWriter, err error, body any) {
	switch {
	case err == nil:
		h.answer(w, http.StatusOK, "application/json", body)
	case errors.Is(err, likes.ErrInvalid):
		h.refuse(w, http.StatusBadRequest, "%v", err)
	case errors.Is(err, likes.ErrUncertain):
		h.refuse(w, http.StatusInternalServerError, "%v", err)
	default:
		h.refuse(w, http.StatusServiceUnavailable, "%v", err)
	}
}

// postJSON sends a JSON request to a route that was registered with [post], and decodes the response.
func postJSON[Answer any](ctx context.Context, c *Client, path string, request any) (answer Answer, err error) {
	err = c.call(ctx, http.MethodPost, path, request, &answer)
	return answer, err
}
