package erase

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// Copies is the data that is derived from the store, such as caches and the change feed.
type Copies interface {
	// Erase removes a user whose rows are gone. It returns [likes.ErrNotYet] while background jobs have work left.
	Erase(ctx context.Context, user likes.UserID) error
	// Search returns [likes.ErrNotYet] if it finds the user although Erase has succeeded.
	Search(ctx context.Context, user likes.UserID) error
}

// noWait is the key of a context in which a receipt does not wait for background jobs.
type noWait struct{}

// eraseCopies returns nil once no copy names the user.
func (l *Local) eraseCopies(ctx context.Context, user likes.UserID) error {
	copies := l.signer.config.Copies
	if copies == nil {
		return nil
	} else if ctx.Value(noWait{}) != nil {
		return copies.Erase(ctx, user)
	}
	for began := time.Now(); ; {
		err := retry.Do(ctx, func() error { return copies.Erase(ctx, user) })
		if !errors.Is(err, likes.ErrNotYet) || time.Since(began) > stallTimeout {
			return err
		}
		if err := retry.Sleep(ctx, max(pollInterval/2, time.Since(began)/10)); err != nil {
			return err
		}
	}
}

// verifyCopies first completes the work on the copies, for which a purge does not wait.
func (l *Local) verifyCopies(ctx context.Context, user likes.UserID) ([]Finding, error) {
	err := l.eraseCopies(ctx, user)
	if copies := l.signer.config.Copies; err == nil && copies != nil {
		err = copies.Search(ctx, user)
	}
	if errors.Is(err, likes.ErrNotYet) {
		return []Finding{{"copies", err.Error()}}, nil
	}
	return nil, err
}
