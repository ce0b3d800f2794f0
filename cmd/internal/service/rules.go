package service

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/api/httpapi"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
)

// Writer returns the write path for requests and imports.
func (t *Tier) Writer() *writerules.Writer {
	w, merges := t.Rules(), t.ItemMerges()
	w.Merged, w.MergedUsers = merges.Merged, merges.MergedUsers
	return w
}

// Conflicts returns the check with which a reconcile finds conflicting votes in exclusive groups.
func (t *Tier) Conflicts() writerules.Conflicts {
	w := t.Rules()
	clears := &agreedClears{t: t, next: w.Next}
	w.Next = clears.apply
	return writerules.Conflicts{Writer: w, Walker: t.Walker, Barrier: t.backlogs.AwaitLocal}
}

// APICounters returns the counters that the API exposes.
func APICounters(cfg config.Config) (all []httpapi.Counter) {
	return httpapi.CountersOf(cfg.Counters.Recorded())
}

// Apply applies replays, subject to the same rules as other writes.
func (t *Tier) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	return t.Writer().Apply(ctx, ms)
}

// FollowMerges implements [store.Inspector].
func (t *Tier) FollowMerges(ctx context.Context, edges []likes.Edge) ([]likes.Edge, error) {
	return t.Writer().FollowMerges(ctx, edges)
}

// Now implements [store.Inspector].
func (t *Tier) Now(ctx context.Context) (time.Time, error) { return t.Store.Now(ctx) }

// Checkpoints returns the place where a full reconciliation saves its position.
func (t *Tier) Checkpoints() *reconcile.Checkpoints {
	return &reconcile.Checkpoints{Notes: t.Tables()[0], Tier: t.Config.Tier, Epochs: t.databaseEpochs}
}

func (t *Tier) databaseEpochs(ctx context.Context) ([]likes.Epoch, error) {
	epochs := make([]likes.Epoch, len(t.Stores.Databases))
	for i, db := range t.Stores.Databases {
		snap, err := db.ReadCounts(ctx, store.CountQuery{Topic: t.Config.Kafka.Topic})
		if err != nil {
			return nil, err
		}
		epochs[i] = snap.Epoch
	}
	return epochs, nil
}

// Reconcile compares counters with their edges. It skips the cache, which only a running server can check.
func (t *Tier) Reconcile(ctx context.Context, c reconcile.Config, at func(checked, estimate int64), found func(reconcile.Found) error) (reconcile.Summary, error) {
	c.Votes, c.IDs = t.Conflicts(), t.ScanIDs
	c.Checkpoints = t.Checkpoints()
	c.Uncache = t.Uncache
	walk, err := reconcile.New(t.Auditor, c, found)
	if err != nil {
		return reconcile.Summary{}, err
	}
	var reporting lifecycle.Stack
	reporting.Go(ctx, "progress", func(ctx context.Context) {
		for retry.Sleep(ctx, 100*time.Millisecond) == nil {
			at(walk.Progress())
		}
	})
	sum, err := walk.Run(ctx)
	if t.Config.Needs().Cache {
		sum.Cache.Skipped = max(int(sum.Checked), len(c.Keys))
	}
	return sum, errors.Join(err, reporting.Close(context.WithoutCancel(ctx), t.log))
}
