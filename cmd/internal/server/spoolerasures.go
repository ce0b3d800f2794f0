package server

import (
	"context"
	"fmt"

	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
)

// spoolErasures wraps an erasure store, so that erasing a user also clears the local spool.
type spoolErasures struct {
	erase.Registry
	Spool *spool.Spool
}

// BeginErase implements [store.Eraser]. It also deletes the users' spooled entries, because the store would now
// reject them. A merge, however, may first wait for the user's earlier operations to be applied. If the merge is
// still waiting, the entries are kept.
func (e spoolErasures) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	if err := e.Registry.BeginErase(ctx, users, into); err != nil {
		return err
	}
	if into != 0 {
		if at, _, err := e.Erasure(ctx, users[0]); err != nil || at.Begun.IsZero() {
			return err
		}
	}
	if _, err := e.Spool.DeleteUsers(ctx, users); err != nil {
		return fmt.Errorf("the erasures are recorded, and operations of the users may be left in this instance's spool: %w", err)
	}
	return nil
}
