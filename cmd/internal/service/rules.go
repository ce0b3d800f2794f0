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
func (a *Assembly) Writer() *writerules.Writer {
	w, merges := a.Tier.Rules(), a.ItemMerges()
	w.Merged, w.MergedUsers = merges.Merged, merges.MergedUsers
	return w
}

// Conflicts returns the check with which a reconcile finds conflicting votes in exclusive groups.
func (a *Assembly) Conflicts() writerules.Conflicts {
	w := a.Tier.Rules()
	clears := &agreedClears{assembly: a, next: w.Next}
	w.Next = clears.apply
	return writerules.Conflicts{Writer: w, Walker: a.Tier.Walker, Barrier: a.backlogs.AwaitLocal}
}

// APICounters returns the counters that the API exposes.
func APICounters(cfg config.Config) (all []httpapi.Counter) {
	return httpapi.CountersOf(cfg.Counters.Recorded())
}

// Apply applies replays, subject to the same rules as other writes.
func (a *Assembly) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	return a.Writer().Apply(ctx, ms)
}

// Checkpoints returns the place where a full reconciliation saves its position.
func (a *Assembly) Checkpoints() *reconcile.Checkpoints {
	return &reconcile.Checkpoints{Notes: a.Databases.Tables()[0], Tier: a.Config.Tier, Epochs: a.databaseEpochs}
}

func (a *Assembly) databaseEpochs(ctx context.Context) ([]likes.Epoch, error) {
	epochs := make([]likes.Epoch, len(a.Stores.Databases))
	for i, db := range a.Stores.Databases {
		snap, err := db.ReadCounts(ctx, store.CountQuery{Topic: a.Config.Kafka.Topic})
		if err != nil {
			return nil, err
		}
		epochs[i] = snap.Epoch
	}
	return epochs, nil
}

// Reconcile compares counters with their edges. It skips the cache, which only a running server can check.
func (a *Assembly) Reconcile(ctx context.Context, c reconcile.Config, at func(checked, estimate int64), found func(reconcile.Found) error) (reconcile.Summary, error) {
	c.Votes, c.IDs = a.Conflicts(), a.ScanIDs
	c.Checkpoints = a.Checkpoints()
	c.Uncache = a.Uncache
	walk, err := reconcile.New(a.Tier.Auditor, c, found)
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
	if a.Config.Needs().Cache {
		sum.Cache.Skipped = max(int(sum.Checked), len(c.Keys))
	}
	return sum, errors.Join(err, reporting.Close(context.WithoutCancel(ctx), a.log))
}
