// Package tablecopy keeps tables in a target SQL store equal to those in a source that is still taking writes.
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
package tablecopy

import (
	"context"
	"slices"
	"sync"

	"likectl/pkg/store/sqlstore/tables"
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
	if source, ok := c.From.(region); ok {
		return c.drainRegion(ctx, source)
	}
	for n := tables.Page; n >= tables.Page && err == nil; copied += n {
		n, err = c.copyPage(ctx)
	}
	return copied, err
}

func (c *Copier) copyPage(ctx context.Context) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changes, err := c.From.Changes(ctx, c.Name, 0, tables.Page)
	if err != nil || len(changes) == 0 {
		return 0, err
	}
	if err := c.copyRows(ctx, changes); err != nil {
		return 0, err
	}
	return len(changes), nil
}

// copyRows copies the changed rows, and acknowledges the changes. It reads each table once, but writes a page at a time,
// which keeps the target's transactions short.
func (c *Copier) copyRows(ctx context.Context, changes []tables.Change) error {
	rows := map[*tables.Table]map[tables.Row]*tables.Row{}
	for t, keys := range changedKeys(changes) {
		found, err := tables.ByKey(ctx, c.From, t, keys)
		if err != nil {
			return err
		}
		rows[t] = found
	}
	for page := range slices.Chunk(changes, tables.Page) {
		batches := make([]tables.Batch, 0, len(rows))
		for t, keys := range changedKeys(page) {
			b := tables.Batch{Table: t}
			for _, key := range keys {
				b.Repair(rows[t][key], &key)
			}
			batches = append(batches, b)
		}
		if err := c.To.Write(ctx, batches...); err != nil {
			return err
		}
	}
	ids := tables.Map(changes, func(change tables.Change) int64 { return change.ID })
	return c.From.Acknowledge(ctx, c.Name, ids)
}

// changedKeys returns the distinct keys of each table, in order.
func changedKeys(changes []tables.Change) map[*tables.Table][]tables.Row {
	keys := map[*tables.Table][]tables.Row{}
	for _, change := range changes {
		keys[change.Table] = append(keys[change.Table], change.Key)
	}
	for t, all := range keys {
		slices.SortFunc(all, t.Compare)
		keys[t] = slices.Compact(all)
	}
	return keys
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
