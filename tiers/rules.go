package tiers

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/serving/writerules"
)

// Rules returns a writer that enforces the groups of mutually exclusive counters and rejects erased users.
func (t *Tier) Rules() *writerules.Writer {
	shares := writerules.Shares{Next: t.Service.Apply, Erased: t.erasedNow}
	if t.stores.Spool != nil {
		shares.Defer = t.stores.Spool.AppendWithUsers
	}
	return &writerules.Writer{Next: shares.Apply, Groups: writerules.NewGroups(t.cfg.Counters.Recorded().Groups()), Edges: t.Store}
}

// erasedNow reports whether the user of a request is erased. At tiers with a spool it uses a short timeout, to leave
// time for spooling.
func (t *Tier) erasedNow(ctx context.Context, user likes.UserID) (erased bool, err error) {
	read := func(ctx context.Context) (err error) {
		_, erased, err = t.stores.Databases[0].Erasure(ctx, user)
		return err
	}
	if t.Guarded == nil {
		err = read(ctx)
		return erased, err
	}
	ctx, cancel := context.WithTimeout(ctx, min(time.Second, t.cfg.HTTP.RequestTimeout/4))
	defer cancel()
	err = t.Guarded(ctx, read)
	return erased, err
}

// CheckSpooled wraps the function that replays the spool, so that share events of erased users are dropped. Share
// events stay in the spool while the first database is down.
func (t *Tier) CheckSpooled(apply spool.ApplyFunc) spool.ApplyFunc {
	return writerules.Shares{Next: apply, Erased: func(ctx context.Context, user likes.UserID) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		e, _, err := t.stores.Databases[0].Erasure(ctx, user)
		return !e.Begun.IsZero(), err // keep the share if a merge has not begun yet: the merge waits for spooled writes
	}}.Apply
}
