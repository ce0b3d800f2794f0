package app

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/erase"
	"likectl/pkg/likes"
	"likectl/pkg/spool"
)

// What waits in a spool of a user who is erased is dropped when it is applied. What was
// moved aside waits for nothing, so it has to be looked for: at once in the spool of the
// instance that is told of an erasure, and within forgetEvery in those of the others,
// who learn of it from the store.

const (
	forgetEvery = time.Minute
	// forgetStep is how many users are looked up between two deletions.
	forgetStep = 1000
)

// spooledErasures are a store's, of an instance that has a spool.
type spooledErasures struct {
	erase.Registry
	spool *spool.Spool
}

// BeginErase implements [erase.Store]. Once the erasure is recorded nothing of the users
// is applied, so what is in the spool can go. A merge that is only announced waits for it.
func (e spooledErasures) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	if err := e.Registry.BeginErase(ctx, users, into); err != nil {
		return err
	}
	if into != 0 {
		if at, _, err := e.Erasure(ctx, users[0]); err != nil || at.Begun.IsZero() {
			return err
		}
	}
	if _, err := e.spool.DeleteUsers(ctx, users); err != nil {
		return fmt.Errorf("the erasures are recorded, and operations of the users may be left in this instance's spool: %w", err)
	}
	return nil
}

// forgetErased removes from the spool, now and then until the server closes, what was
// moved aside of users whom another instance, or a command, has erased.
func (s *Server) forgetErased(ctx context.Context) {
	if s.tier.waiting == nil {
		return
	}
	s.opened.Go(ctx, "spool's erasures", func(ctx context.Context) {
		timer := time.NewTimer(0)
		defer timer.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			if n, err := s.tier.forgetErased(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("not known whether operations that were moved aside are of erased users; asked again", "after", forgetEvery, "error", err)
			} else if n > 0 {
				s.log.Info("operations of erased users that had been moved aside were removed", "entries", n)
			}
			timer.Reset(forgetEvery)
		}
	})
}

// forgetErased asks the store about everybody of whom something was moved aside.
func (t *Tier) forgetErased(ctx context.Context) (removed int, err error) {
	for after := likes.UserID(0); ; {
		users, err := t.waiting.RejectedUsers(ctx, after, forgetStep)
		if err != nil || len(users) == 0 {
			return removed, err
		}
		after = users[len(users)-1]
		var erased []likes.UserID
		for _, u := range users {
			at, _, err := t.People.Erasure(ctx, u)
			if err != nil {
				return removed, err
			}
			if !at.Begun.IsZero() {
				erased = append(erased, u)
			}
		}
		if len(erased) == 0 {
			continue
		}
		n, err := t.waiting.DeleteUsers(ctx, erased)
		removed += n
		if err != nil {
			return removed, err
		}
	}
}
