package bench

import (
	"context"
	"slices"

	"likectl/benchmarks/result"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// check checks the counts that the run changed. It reads no other item.
func (c *Config) check(ctx context.Context, r *result.Run) error {
	var check result.Check
	if err := c.checkLikes(ctx, &check); err != nil {
		return err
	}
	if err := c.checkViews(ctx, &check); err != nil {
		return err
	}
	r.Check = &check
	if check.Different > 0 {
		r.Invalid = append(r.Invalid, r.Counts())
	}
	return nil
}

// checkLikes compares like counts with their edges.
func (c *Config) checkLikes(ctx context.Context, check *result.Check) error {
	items := c.written.Liked()
	if len(items) > 0 {
		// Without the wait, the comparison is still right, but it misses the likes that are not counted yet.
		_ = c.Admin.Barrier(ctx)
	}
	done := 0
	for some := range slices.Chunk(items, reconcile.MaxKeys) {
		sum, err := c.recount(ctx, some)
		if err != nil {
			return err
		}
		check.Counters += sum.Checked
		check.Different += sum.Drifted
		done += len(some)
		c.progress(int64(done), int64(len(items)))
	}
	return nil
}

// recount compares the like counts of some items with their edges.
func (c *Config) recount(ctx context.Context, items []int64) (reconcile.Summary, error) {
	names := make([]string, len(items))
	for i, item := range items {
		names[i] = c.Naming().Item(item)
	}
	stored, err := c.IDs.Parse(ctx, ids.Items, ids.Create, names...)
	if err != nil {
		return reconcile.Summary{}, err
	}
	config := reconcile.Config{DryRun: true, PerSecond: reconcile.MaxPerSecond}
	for _, id := range stored {
		item := likes.Item{Type: c.ItemNumber, ID: likes.ItemID(id)}
		config.Keys = append(config.Keys, store.Key{Counter: likes.Likes, Item: item})
	}
	return c.Admin.Reconcile(ctx, config, func(int64, int64) {}, func(reconcile.Found) error { return nil })
}
