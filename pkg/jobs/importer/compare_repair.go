package importer

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// repairOf returns the write that gives an edge the state of the source. Its clock is just enough to win over the stored
// one, and no later than the source is complete. It therefore loses to every later click, in whatever order they arrive.
func repairOf(inSource edgeRow, stored, complete likes.Clock) edgeRow {
	inSource.clock = min(inSource.clock, complete)
	if stored != 0 {
		inSource.clock = max(inSource.clock, likes.ClockAt(stored.Time(), 0)+microsecond)
	}
	inSource.likedAt = min(inSource.likedAt, time.Now().UnixMicro()) // a row in the future would yield to any click
	return inSource
}

// Repair writes the likes and unlikes that Compare has prepared. In the summary, a superseded one has lost to a click.
// After an error, comparing and repairing again completes the work.
func (c *Comparison) Repair(ctx context.Context) (Summary, error) {
	c.done.Store(0)
	writes, running := errgroup.WithContext(ctx)
	writes.SetLimit(c.work.config.Lanes)
	for running.Err() == nil {
		rows := c.repairs.take(c.work.config.Batch)
		if len(rows) == 0 {
			break
		}
		writes.Go(func() error { return c.repairBatch(running, rows) })
	}

	if err := cmp.Or(writes.Wait(), ctx.Err()); err != nil {
		return c.work.sum, err
	}
	if err := c.repairs.err(); err != nil {
		return c.work.sum, err
	}
	return c.work.sum, c.store.Barrier(ctx)
}

func (c *Comparison) repairBatch(ctx context.Context, rows []edgeRow) error {
	if err := c.storeNewIDs(ctx, rows); err != nil {
		return err
	}

	b := &batch{lines: make([]int64, len(rows))}
	for _, r := range rows {
		m := likes.Mutation{Op: likes.Clear, Edge: r.edge, Fixed: r.clock}
		if r.liked {
			m.Op = likes.Set
			m.LikedAt = time.UnixMicro(r.likedAt).UTC()
		}
		b.replays = append(b.replays, m)
	}
	defer c.done.Add(int64(len(rows)))
	return c.work.applyAll(ctx, b)
}

// storeNewIDs creates the text ids of likes that the store has never seen, and gives the rows their keys.
func (c *Comparison) storeNewIDs(ctx context.Context, rows []edgeRow) error {
	var names []ids.Name
	var edges []*likes.Edge
	for n, r := range rows {
		if r.newIDs == nil {
			continue
		}
		for _, kind := range []ids.Kind{ids.Users, ids.Items} {
			if text := r.newIDs[kind]; text != "" {
				names = append(names, ids.Name{Kind: kind, Text: text})
				edges = append(edges, &rows[n].edge)
			}
		}
	}

	keys, err := c.work.keys(ctx, names, ids.Create)
	for n, key := range keys {
		setKey(edges[n], names[n].Kind, key)
	}
	return err
}
