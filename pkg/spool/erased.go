package spool

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"likectl/pkg/erase"
	"likectl/pkg/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Draining the spool drops the queued entries of erased users. Rejected entries are never drained, so they must be
// deleted separately. The instance that handles an erasure deletes them from its own spool immediately. Every other
// instance checks its spool once per forgetEvery.

const (
	forgetEvery = time.Minute
	// forgetStep is the number of users that forgetErased checks per batch.
	forgetStep = 1000
)

// Erasures wraps an erasure store, so that erasing a user also clears the local spool.
type Erasures struct {
	erase.Registry
	Spool *Spool
}

// BeginErase implements [erase.Store]. It also deletes the users' spooled entries, because the store would now
// reject them. A merge, however, may first wait for the user's earlier operations to be applied. If the merge is
// still waiting, the entries are kept.
func (e Erasures) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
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

// ForgetErased periodically deletes the rejected entries of users that another
// process has erased. It runs until the context ends.
func (s *Spool) ForgetErased(ctx context.Context, people store.People, log *slog.Logger) {
	job := lifecycle.Job{
		Name:    "spool's erasures",
		Warning: "could not check whether rejected operations in the spool belong to erased users; will retry",
		Log:     log,
		Every:   forgetEvery,
		AtOnce:  true,
	}
	job.Run(ctx, func(ctx context.Context) error {
		n, err := s.forgetErased(ctx, people)
		if n > 0 {
			log.Info("removed rejected operations of erased users from the spool", "entries", n)
		}
		return err
	})
}

// forgetErased looks up every user who has rejected entries, and deletes the entries if the user has been erased.
func (s *Spool) forgetErased(ctx context.Context, people store.People) (removed int, err error) {
	for after := likes.UserID(0); ; {
		users, err := s.RejectedUsers(ctx, after, forgetStep)
		if err != nil || len(users) == 0 {
			return removed, err
		}
		after = users[len(users)-1]
		var erased []likes.UserID
		for _, u := range users {
			at, _, err := people.Erasure(ctx, u)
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
		n, err := s.DeleteUsers(ctx, erased)
		removed += n
		if err != nil {
			return removed, err
		}
	}
}
