package erase

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Worker completes erasures in the background. If several instances run a Worker, they share the work.
type Worker struct {
	Registry
	begun chan struct{}
}

// NewWorker returns a worker. The caller must call its Run method.
func NewWorker(r Registry) *Worker { return &Worker{r, make(chan struct{}, 1)} }

// Erase begins an erasure. It returns the receipt, or ErrNotYet until the erasure has finished.
func (w *Worker) Erase(ctx context.Context, user likes.UserID) (Receipt, error) {
	err := w.BeginErase(ctx, []likes.UserID{user}, 0)
	select { // wake Run even after an error, since the erasure may have been recorded
	case w.begun <- struct{}{}:
	default:
	}
	if errors.Is(err, likes.ErrUnavailable) {
		err = likes.Errorf(likes.ErrUncertain, "begin an erasure: %w", err)
	}
	if err != nil {
		return Receipt{}, err
	}
	receipt, err := w.Receipt(context.WithValue(ctx, noWait{}, true), user)
	if err != nil { // the erasure is recorded, so report it as in progress
		err = likes.ErrNotYet
	}
	return receipt, err
}

// Run completes any interrupted erasures, and then every erasure that Erase starts. During an outage it keeps retrying.
func (w *Worker) Run(ctx context.Context, perSecond int, log *slog.Logger) {
	job := lifecycle.Job{
		Name:    "erasures",
		Warning: "unfinished erasures, if any, cannot continue; retrying",
		Log:     log,
	}
	for ctx.Err() == nil {
		sum, err := Resume(ctx, w.Registry, perSecond, func(_ likes.UserID, e store.Erasure) error {
			log.Info("finished an erasure", "user_hash", e.User.String(), "merged", e.Merged)
			return nil
		})
		if err == nil || retry.Temporary(err) {
			job.Report(ctx, err)
		}
		switch {
		case retry.Temporary(err) && retry.Sleep(ctx, 10*time.Second) == nil:
			continue
		case err != nil && ctx.Err() == nil:
			log.Error("some erasures are unfinished; writes for their users are refused; `likectl erase resume` finishes them", "error", err)
		case sum.Users > 0:
			log.Info("no erasure is left unfinished", "users", sum.Users, "rows", sum.Rows())
		}
		select {
		case <-w.begun:
		case <-ctx.Done():
		}
	}
}
