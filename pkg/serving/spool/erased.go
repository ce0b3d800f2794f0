package spool

import (
	"context"
	"log/slog"
	"time"

	"likectl/pkg/base/lifecycle"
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

// ForgetErased periodically deletes the rejected entries of users that another
// process has erased. It runs until the context ends.
func (s *Spool) ForgetErased(ctx context.Context, people store.Users, log *slog.Logger) {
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
func (s *Spool) forgetErased(ctx context.Context, people store.Users) (removed int, err error) {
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
