// Package copier keeps tables in a target SQL store equal to those in a source that is still taking writes.
//
// Triggers in the source record the key of each row that changes. The copier reads the current rows for those keys,
// writes or deletes them in the target, and only then removes the change records. Every step is idempotent, so the copier
// may be killed at any time.
//
// Scanning for recent timestamps instead would not work. Timestamps are not indexed, replays carry old timestamps,
// erasures delete rows, and catalog rows have no timestamp.
//
// # Invariant
//
// After one full [Copier.Copy], a row differs between the stores only while the source has a record of its key.
// [Copier.Verifying] relies on this, and therefore raises no false alarm under traffic. Only one Copier with a given name
// may run at a time: two could write an old row over a newer one.
package copier

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/shard"
	"likectl/pkg/store/tables"
)

// Copier copies tables from one store to another. Its methods may be called concurrently.
type Copier struct {
	// Name distinguishes this copier from others that read the same source.
	Name     string
	From, To tables.Store
	Tables   []*tables.Table

	// mu is locked before a row is read, and stays locked until the row is copied or compared.
	mu sync.Mutex
}

// Start makes the source record its changes, until [Copier.Stop]. Call it before the other methods.
func (c *Copier) Start(ctx context.Context) error { return c.From.Follow(ctx, c.Name, c.Tables) }

// Stop makes the source stop recording changes for this copier.
func (c *Copier) Stop(ctx context.Context) error { return c.From.Unfollow(ctx, c.Name) }

// Drain copies all changes that were committed before the call, and returns how many it copied.
func (c *Copier) Drain(ctx context.Context) (copied int, err error) {
	for n := tables.Page; n >= tables.Page && err == nil; copied += n {
		n, err = c.copyChanges(ctx)
	}
	return copied, err
}

// divided is a source that consists of several databases.
type divided interface {
	// ChangePages returns the first page of changes of each database.
	ChangePages(ctx context.Context, follower string) ([][]tables.Change, error)
}

func (c *Copier) changePages(ctx context.Context) ([][]tables.Change, error) {
	if source, ok := c.From.(divided); ok {
		return source.ChangePages(ctx, c.Name)
	}
	page, err := c.From.Changes(ctx, c.Name, 0, tables.Page)
	return [][]tables.Change{page}, err
}

// copyChanges copies a page of changes from each of the source's databases, with one worker for each. The work is divided
// by slot and not by database, because two databases may have changes of a row that has just moved.
func (c *Copier) copyChanges(ctx context.Context) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	pages, err := c.changePages(ctx)
	if err != nil {
		return 0, err
	}
	changes, shares := slices.Concat(pages...), map[int][]tables.Change{}
	for _, change := range changes {
		worker := 0
		if slices.Contains(tables.Spreadable(), change.Table) {
			worker = shard.Slot(tables.SlotItem(change.Table, change.Key)) % len(pages)
		}
		shares[worker] = append(shares[worker], change)
	}
	var workers errgroup.Group
	for _, share := range shares {
		workers.Go(func() error { return c.copyRows(ctx, share) })
	}
	if err := workers.Wait(); err != nil {
		return 0, err
	}
	return len(changes), nil
}

// copyRows copies the changed rows with one write, and acknowledges the changes.
func (c *Copier) copyRows(ctx context.Context, changes []tables.Change) error {
	ids, keys := make([]int64, len(changes)), map[*tables.Table][]tables.Row{}
	for i, change := range changes {
		ids[i], keys[change.Table] = change.ID, append(keys[change.Table], change.Key)
	}
	batches := make([]tables.Batch, 0, len(keys))
	for t, changed := range keys {
		slices.SortFunc(changed, t.Compare)
		changed = slices.Compact(changed)
		rows, err := tables.ByKey(ctx, c.From, t, changed)
		if err != nil {
			return err
		}
		b := tables.Batch{Table: t}
		for _, key := range changed {
			b.Repair(rows[key], &key)
		}
		batches = append(batches, b)
	}
	if err := c.To.Write(ctx, batches...); err != nil {
		return err
	}
	return c.From.Acknowledge(ctx, c.Name, ids)
}

// Estimate returns about how many rows the source's tables have.
func (c *Copier) Estimate(ctx context.Context) (rows int64, err error) {
	for _, t := range c.Tables {
		n, err := c.From.Estimate(ctx, t)
		if err != nil {
			return 0, err
		}
		rows += n
	}
	return rows, nil
}
