package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// startupTimeout is how long startup waits for Kafka before continuing without
	// it. openTimeout limits each later attempt, including topic creation.
	startupTimeout, openTimeout = 5 * time.Second, 15 * time.Second
	// reopenInterval is the pause between background attempts to open the topic.
	reopenInterval = time.Second
)

// Late is a [store.Log] that can open its topic after startup, in case the brokers are down when an instance starts.
// Until the topic is open, each use tries to open it. A background goroutine also keeps trying, because some topics, such
// as the dead-letter topic, may go unused for a long time.
type Late struct {
	cfg         Config
	found       atomic.Pointer[Log]
	mu          sync.Mutex
	openAttempt *openAttempt // the running attempt, or nil
	ended       bool

	stop      context.CancelFunc // stops the background retries; nil if there are none
	reopening sync.WaitGroup
}

// openAttempt is one attempt to open the topic.
type openAttempt struct {
	done   chan struct{}
	cancel context.CancelFunc
	err    error
}

var _ store.Log = (*Late)(nil)

// OpenLate is like Open, but succeeds even if the brokers are down. It returns ErrInvalid if the topic does not match
// the configuration, or is [Inspection.Unsafe].
func OpenLate(ctx context.Context, cfg Config, log *slog.Logger) (*Late, error) {
	l := &Late{cfg: cfg}
	startup, cancel := context.WithTimeout(ctx, startupTimeout)
	defer cancel()
	_, err := l.get(startup)
	switch {
	case errors.Is(err, likes.ErrUnavailable):
		log.Warn("the log is unavailable; likectl keeps trying to open it", "topic", cfg.Topic, "error", err)
		l.openInBackground(ctx, log)
	case err != nil:
		return nil, errors.Join(err, l.Close(ctx))
	}
	return l, nil
}

// Found says whether the topic has been opened.
func (l *Late) Found() bool { return l.found.Load() != nil }

// String names the topic and its brokers.
func (l *Late) String() string { return l.cfg.String() }

// openInBackground retries opening the topic until it succeeds, the topic proves
// misconfigured, or the log is closed.
func (l *Late) openInBackground(ctx context.Context, log *slog.Logger) {
	ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	l.reopening.Go(func() {
		for {
			_, err := l.get(ctx)
			switch {
			case err == nil:
				log.Info("the log is available", "topic", l.cfg.Topic)
				return
			case errors.Is(err, likes.ErrInvalid):
				log.Error("the log cannot be used", "topic", l.cfg.Topic, "error", err)
				return
			case retry.Sleep(ctx, reopenInterval) != nil:
				return
			}
		}
	})
}

// get returns the open topic. If the topic is not open yet, get waits for one attempt to open it.
func (l *Late) get(ctx context.Context) (*Log, error) {
	if found := l.found.Load(); found != nil {
		return found, nil
	}
	try := l.try(ctx)
	select {
	case <-try.done:
		if found := l.found.Load(); found != nil {
			return found, nil
		}
		return nil, try.err
	case <-ctx.Done():
		return nil, likes.Errorf(likes.ErrUnavailable, "%s is not found yet: %w", &l.cfg, ctx.Err())
	}
}

// try returns the running attempt to open the topic, or starts a new one. Cancelling ctx does not stop the attempt.
func (l *Late) try(ctx context.Context) *openAttempt {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.openAttempt != nil {
		return l.openAttempt
	}

	attempt := &openAttempt{done: make(chan struct{})}
	if l.ended {
		attempt.err = likes.Errorf(likes.ErrUnavailable, "%s is closed", &l.cfg)
		close(attempt.done)
		return attempt
	}
	if l.found.Load() != nil { // opened since the caller checked
		close(attempt.done)
		return attempt
	}

	l.openAttempt = attempt
	ctx, attempt.cancel = context.WithTimeout(context.WithoutCancel(ctx), openTimeout)
	go func() {
		defer attempt.cancel()
		found, err := openAdmitted(ctx, l.cfg)

		l.mu.Lock()
		defer l.mu.Unlock()
		if err == nil {
			l.found.Store(found)
		}
		attempt.err = err
		l.openAttempt = nil
		close(attempt.done)
	}()
	return attempt
}

// Close cancels a running attempt, and closes the connections.
func (l *Late) Close(ctx context.Context) error {
	l.mu.Lock()
	l.ended = true
	try := l.openAttempt
	l.mu.Unlock()
	if l.stop != nil {
		l.stop()
		l.reopening.Wait()
	}
	if try != nil {
		try.cancel()
		select {
		case <-try.done:
		case <-ctx.Done():
			return fmt.Errorf("%s is still looked for: %w", &l.cfg, ctx.Err())
		}
	}
	if found := l.found.Load(); found != nil {
		return found.Close()
	}
	return nil
}

// Partitions implements [store.Log]. It returns the configured number of partitions without asking Kafka. A topic with
// a different number would fail to open.
func (l *Late) Partitions() int { return l.cfg.Partitions }

// Leader returns the id of the broker that leads a partition, or -1 if it is not known.
func (l *Late) Leader(partition int) int {
	if log := l.found.Load(); log != nil {
		return (*log.leaders.Load())[partition]
	}
	return -1
}

// Append implements [store.Log].
func (l *Late) Append(ctx context.Context, parts []store.Part) {
	log, err := l.get(ctx)
	if err != nil {
		for i := range parts {
			// Report ErrUnavailable even if err is ErrInvalid, because the records themselves are valid.
			parts[i].Err = likes.Errorf(likes.ErrUnavailable, "nothing was appended: %s", err.Error())
		}
		return
	}
	log.Append(ctx, parts)
}

// Read implements [store.Log].
func (l *Late) Read(ctx context.Context, partition int, from int64) (store.LogReader, error) {
	log, err := l.get(ctx)
	if err != nil {
		return nil, err
	}
	return log.Read(ctx, partition, from)
}

// Bounds implements [store.Log].
func (l *Late) Bounds(ctx context.Context) ([]store.LogBounds, error) {
	log, err := l.get(ctx)
	if err != nil {
		return nil, err
	}
	return log.Bounds(ctx)
}

// Ping checks that the leaders of all partitions respond.
func (l *Late) Ping(ctx context.Context) error {
	log, err := l.get(ctx)
	if err != nil {
		return err
	}
	return log.Ping(ctx)
}
