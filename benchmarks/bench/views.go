package bench

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/pkg/api/metricsclient"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// Views leave no edges to recount. A run therefore reads the view counts before and after its load.
const (
	// mostViewChecks is the number of items, from the most popular on, whose views are checked.
	mostViewChecks = 100_000
	// staleness is the greatest age of a count from tier 2 on.
	staleness = 3 * time.Second
)

// readViewsBefore reads the view counts that the run will raise.
func (c *Config) readViewsBefore(ctx context.Context) (err error) {
	if !c.loaded { // otherwise the check of the previous run has waited
		if err := c.settle(ctx); err != nil {
			return err
		}
	}
	items := make([]int64, min(c.Population.Items, mostViewChecks))
	for i := range items {
		items[i] = int64(1 + i)
	}
	c.viewsBefore, err = c.viewCounts(ctx, items)
	return err
}

// checkViews compares the rise of each view count with the views that were sent.
func (c *Config) checkViews(ctx context.Context, check *result.Check) error {
	views := c.written.Views()
	maps.DeleteFunc(views, func(item int64, _ workload.Viewed) bool { return item > mostViewChecks })
	if len(views) == 0 {
		return nil
	}
	if err := c.settle(ctx); err != nil {
		return err
	}
	after, err := c.viewCounts(ctx, slices.Sorted(maps.Keys(views)))
	if err != nil {
		return err
	}
	for item, viewed := range views {
		check.Counters++
		if !viewed.Allows(after[item] - c.viewsBefore[item]) {
			check.Different++
		}
	}
	return nil
}

// settle waits until reads show every acknowledged view.
func (c *Config) settle(ctx context.Context) error {
	if err := c.Admin.Barrier(ctx); err != nil {
		return fmt.Errorf("wait until the views are counted: %w", err)
	}
	if c.tier(ctx) == 1 {
		return nil
	}
	return retry.Sleep(ctx, staleness)
}

// tier returns the server's tier, or 0 if it is unknown.
func (c *Config) tier(ctx context.Context) int {
	reading := <-c.readMetrics(ctx, 0)
	if reading == nil {
		return 0
	}
	return metricsclient.SignalsBetween(reading, reading).Tier
}

// viewCounts reads the view counts of items through the API.
func (c *Config) viewCounts(ctx context.Context, items []int64) (map[int64]int64, error) {
	counts := make(map[int64]int64, len(items))
	for page := range slices.Chunk(items, likes.MaxRead) {
		named := make([]map[string]string, len(page))
		for i, item := range page {
			named[i] = map[string]string{"item_type": c.ItemType, "item_id": c.Naming().Item(item)}
		}
		var response struct {
			Counts map[string]struct{ Views int64 }
			Errors map[string]struct{ Error string }
		}
		if err := c.post(ctx, "counts", map[string]any{"items": named, "counter_types": []string{"views"}}, &response); err != nil {
			return nil, fmt.Errorf("read the view counts: %w", err)
		}
		for _, item := range page {
			key := c.ItemType + ":" + c.Naming().Item(item)
			count, found := response.Counts[key]
			if !found {
				return nil, fmt.Errorf("read the view count of %s: %s", key, response.Errors[key].Error)
			}
			counts[item] = count.Views
		}
	}
	return counts, nil
}
