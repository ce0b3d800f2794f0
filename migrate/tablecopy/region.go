package tablecopy

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
)

// regionPage is the number of changes that a round takes from each database of a region. A round has some 26 round trips,
// so this allows 9,600 changes a second at a distance of 80 ms.
const regionPage = 20_000

// region is a distant source that may consist of several databases.
type region interface {
	// ChangePages returns the first changes of each database.
	ChangePages(ctx context.Context, follower string, limit int) ([][]tables.Change, error)
	// NewestChanges returns, for each database, an id that none of its committed and unacknowledged changes exceeds.
	NewestChanges(ctx context.Context, follower string) ([]int64, error)
}

// drainRegion ends even if changes arrive faster than they are copied.
func (c *Copier) drainRegion(ctx context.Context, source region) (copied int, _ error) {
	var newest []int64 // read only if a page is full
	for more := true; more; {
		pages, err := c.copyRound(ctx, source)
		if err != nil {
			return copied, err
		}
		more = false
		for database, page := range pages {
			copied += len(page)
			if len(page) < regionPage {
				continue
			}
			if newest == nil {
				newest, err = source.NewestChanges(ctx, c.Name)
				if err != nil {
					return copied, err
				}
			}
			more = more || page[len(page)-1].ID < newest[database]
		}
	}
	return copied, nil
}

// copyRound copies a page of changes from each of the source's databases, with one worker for each. The work is divided
// by slot and not by database, because two databases may have changes of a row that has just moved.
func (c *Copier) copyRound(ctx context.Context, source region) ([][]tables.Change, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	pages, err := source.ChangePages(ctx, c.Name, regionPage)
	if err != nil {
		return nil, err
	}
	byWorker := map[int][]tables.Change{}
	for _, change := range slices.Concat(pages...) {
		worker := 0
		if slices.Contains(tables.Spreadable(), change.Table) {
			worker = shard.Slot(tables.SlotItem(change.Table, change.Key)) % len(pages)
		}
		byWorker[worker] = append(byWorker[worker], change)
	}
	var workers errgroup.Group
	for _, changes := range byWorker {
		workers.Go(func() error { return c.copyRows(ctx, changes) })
	}
	return pages, workers.Wait()
}
