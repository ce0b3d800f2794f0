package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"

	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
)

// EraseFunc durably records a user's erasure and has it carried out in the background.
// It is idempotent, and returns likes.ErrNotYet until the erasure has finished.
type EraseFunc func(context.Context, likes.UserID) (erase.Receipt, error)

var errEraseOff = &problemError{kind: errScope, detail: "erasing users through the API is off; nothing was erased; set erase.api, or run likectl erase"}

// eraseUser handles DELETE /v1/users/{id}.
func (a *API) eraseUser(ctx context.Context, c *call) error {
	if a.cfg.Erase == nil {
		return errEraseOff
	}
	if c.r.URL.RawQuery != "" || carriesBody(c.r) { // ignoring an unsupported option, such as dry_run, would destroy data
		return likes.Errorf(likes.ErrInvalid, "this route takes no query and no body; nothing was erased")
	}
	id, err := c.names.parse(ids.Users, c.r.PathValue("id"))
	if err != nil {
		return likes.Errorf(likes.ErrInvalid, "id: %w", err)
	}
	// Create a key even for an unknown text id, so that later writes by this user are refused too.
	users := []likes.UserID{likes.UserID(id)}
	if err := c.resolve(ctx, ids.Create, users, nil); err != nil {
		return err
	}
	receipt, err := a.cfg.Erase(ctx, users[0])
	if errors.Is(err, likes.ErrNotYet) {
		c.status = http.StatusAccepted
		c.respond(&erasure{Status: "erasing"})
		return nil
	}
	if err != nil {
		return err
	}
	c.respond(&erasure{Status: "erased", Receipt: &receipt})
	return nil
}

type erasure struct {
	Status  string         `json:"status"`
	Receipt *erase.Receipt `json:"receipt,omitzero"`
}

// carriesBody reports whether a request has a body. If the body is chunked, it consumes one byte.
func carriesBody(r *http.Request) bool {
	if r.ContentLength >= 0 {
		return r.ContentLength > 0
	}
	_, err := io.ReadFull(r.Body, make([]byte, 1))
	return !errors.Is(err, io.EOF)
}
