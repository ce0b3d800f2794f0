package slots

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// A recount repairs only the counters in its own database, so slots must stay in that database until it has ended.

// checkRecount returns ErrNotYet while a recount runs in the source database.
func (m *Mover) checkRecount(ctx context.Context, r *Record) error {
	if !r.striped() {
		return nil
	}
	state, err := m.Databases[r.Source].Recount(ctx, r.Topic)
	if err != nil || state.Left() == 0 {
		return err
	}
	return likes.Errorf(likes.ErrNotYet, "database %d keeps its slots for now: %s", r.Source, state.Progress())
}

// awaitRecount waits until no recount runs in the source database.
func (m *Mover) awaitRecount(ctx context.Context, r *Record) error {
	const pollsPerWarning = 30
	for polls := 0; ; polls++ {
		err := m.checkRecount(ctx, r)
		if !errors.Is(err, likes.ErrNotYet) {
			return err
		}
		if m.Warn != nil && polls%pollsPerWarning == 0 {
			m.Warn(fmt.Errorf("%w; the move goes on afterwards", err))
		}
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}
