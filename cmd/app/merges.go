package app

import (
	"context"
	"sync"
	"time"

	"likectl/pkg/config"
	"likectl/pkg/fromlog"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
)

// afterLog are the erasures of a tier with a log. A merge is announced first, so that
// instances take nothing more of the user, and begins when all is applied that they had
// taken: what comes later is dropped, and the other user would not get it.
type afterLog struct {
	people
	// ends returns where the log ends, spooled how much waits in this machine's spool for
	// it, and left how much is not applied before some ends.
	ends    func(context.Context) ([]store.LogBounds, error)
	spooled func(context.Context) (int64, error)
	left    func(context.Context, []store.LogBounds) (int64, error)
	// request is how long a call to the service takes at most: one that began before the
	// merge was announced may not know of it.
	request time.Duration

	mu    sync.Mutex
	waits map[likes.UserID]*awaited
}

// awaited is what a merge waits for.
type awaited struct {
	since time.Time
	ends  []store.LogBounds // nil: not known yet
}

// BeginErase implements [erase.Store]. A merge it only announces.
func (a *afterLog) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	if into == 0 || len(users) != 1 {
		return a.people.BeginErase(ctx, users, into)
	}
	return a.AnnounceMerge(ctx, users[0], into)
}

// StepErase implements [erase.Store]. Until a merge may begin it says what that waits for.
// All that is remembered here can be lost: whoever goes on waits for a little more.
func (a *afterLog) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	at, there, err := a.Erasure(ctx, user)
	if err != nil {
		return store.Erasure{}, err
	}
	if there && at.Begun.IsZero() {
		if at.Waits, err = a.wait(ctx, user, at.Into); err != nil || at.Waits > 0 {
			return at, err
		}
		if err := a.people.BeginErase(ctx, []likes.UserID{user}, at.Into); err != nil {
			return store.Erasure{}, err
		}
	}
	return a.people.StepErase(ctx, user, limit)
}

// wait returns how many operations an announced merge still waits for; 0: none.
func (a *afterLog) wait(ctx context.Context, user, into likes.UserID) (int64, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w := a.waits[user]
	if w == nil {
		// Whoever has announced it may have died before all databases knew.
		if err := a.AnnounceMerge(ctx, user, into); err != nil {
			return 0, err
		}
		w = &awaited{since: time.Now()}
		a.waits[user] = w
	}
	if w.ends == nil {
		spooled, err := a.spooled(ctx)
		if err != nil || spooled > 0 || time.Since(w.since) < a.request {
			return max(1, spooled), err
		}
		if w.ends, err = a.ends(ctx); err != nil {
			return 0, likes.Errorf(likes.ErrUnavailable, "a merge waits until the log is applied, which does not say where it ends; nothing was moved and nothing is lost: %w", err)
		}
	}
	left, err := a.left(ctx, w.ends)
	if err == nil && left == 0 {
		delete(a.waits, user)
	}
	return left, err
}

// afterLog returns the erasures of a tier with a log.
func (t *Tier) afterLog(cfg config.Config) *afterLog {
	topic := cfg.Kafka.Topic
	return &afterLog{
		people: t.People, request: cfg.HTTP.RequestTimeout, waits: make(map[likes.UserID]*awaited),
		ends: func(ctx context.Context) ([]store.LogBounds, error) {
			if t.ends == nil {
				if err := t.findLog(ctx, cfg); err != nil {
					return nil, err
				}
			}
			return t.ends(ctx)
		},
		spooled: func(ctx context.Context) (int64, error) { return leftInSpool(ctx, cfg.Data) },
		left: func(ctx context.Context, ends []store.LogBounds) (int64, error) {
			s := fromlog.Stores{Topic: topic, Slots: t.slots}
			if t.follow != nil {
				s.Slots = t.follow.Map().Home
			}
			for _, db := range t.databases {
				s.Databases = append(s.Databases, db)
			}
			return s.Left(ctx, ends)
		},
	}
}

// findLog opens the log for a command that needs it only now. It makes none.
func (t *Tier) findLog(ctx context.Context, cfg config.Config) error {
	c, err := t.logConfig(ctx, cfg)
	if err != nil {
		return err
	}
	c.Create = false
	log, err := kafka.Open(ctx, c)
	if err != nil {
		return err
	}
	t.opened.Push("log "+c.Topic, func(context.Context) error { return log.Close() })
	t.ends = log.Bounds
	return nil
}
