// Package lifecycle runs periodic jobs, and closes resources in the reverse order of opening.
package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// Stack holds open resources. The zero Stack is empty. It is not safe for
// concurrent use.
type Stack struct {
	steps []step
}

type step struct {
	name  string
	close func(context.Context) error
}

// Push adds a resource. The name appears in logs and errors.
func (s *Stack) Push(name string, closeFunc func(context.Context) error) {
	s.steps = append(s.steps, step{name, closeFunc})
}

// Go runs work in a goroutine, and pushes a step that cancels the goroutine's context and waits for it to return.
// That context inherits the values of ctx, but not its cancellation.
func (s *Stack) Go(ctx context.Context, name string, work func(context.Context)) {
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	go func() { defer close(done); work(ctx) }()
	s.Push(name, func(context.Context) error {
		stop()
		<-done
		return nil
	})
}

// Close closes all resources in reverse order, and logs each step. It continues after an error, and returns all
// errors joined. The stack is empty afterwards.
func (s *Stack) Close(ctx context.Context, log *slog.Logger) error {
	var all []error
	for len(s.steps) > 0 {
		last := s.steps[len(s.steps)-1]
		s.steps = s.steps[:len(s.steps)-1]
		began := time.Now()
		err := last.close(ctx)
		if err != nil {
			all = append(all, fmt.Errorf("close %s: %w", last.name, err))
			log.Error("closed with an error", "part", last.name, "took", time.Since(began), "error", err)
			continue
		}
		log.Debug("closed", "part", last.name, "took", time.Since(began))
	}
	return errors.Join(all...)
}
