package importer

import (
	"cmp"
	"context"
	"errors"
	"io"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/retry"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

var errTotalCompared = errors.New("it is a starting total, and only likes and other reactions of users can be compared")

// Read reads and sorts the source. Only Lines, Skipped and Bad are set in the summary.
func (c *Comparison) Read(ctx context.Context) (sum Summary, err error) {
	if err := c.store.Barrier(ctx); err != nil { // waiting likes may have text ids that are not stored yet
		return sum, err
	}

	c.source, err = sortRows(ctx, func(add func(edgeRow) error) error {
		lookups, ctx := errgroup.WithContext(ctx)
		lookups.SetLimit(c.work.config.Lanes)
		err := c.readBatches(ctx, func(b *batch) {
			lookups.Go(func() error { return c.addBatch(ctx, b, add) })
		})
		return cmp.Or(lookups.Wait(), err)
	})

	c.addMappedCounters()

	sum = c.work.sum
	sum.Lines = c.Done()
	return sum, err
}

// addMappedCounters covers each counter to which --map translates, since the source may just have lost its last row of one.
func (c *Comparison) addMappedCounters() {
	reader := c.work.reader
	mapped := reader.schema.rules.mappings[counter]
	if mapped == nil {
		return
	}
	for _, s := range c.sortedScopes() {
		for _, name := range mapped.to {
			if target, err := reader.counter(name); err == nil && target.IsSet() {
				c.scopes[scope{target, s.itemType}] = true
			}
		}
	}
}

func (c *Comparison) readBatches(ctx context.Context, full func(*batch)) error {
	reader := c.work.reader
	b := new(batch)
	for ctx.Err() == nil {
		m, err := reader.Next()
		var bad *LineError
		switch {
		case errors.Is(err, io.EOF):
			full(b)
			return nil
		case errors.As(err, &bad) && c.work.config.Skip:
			c.work.skip(bad)
			continue
		case err != nil:
			return err
		case m.Op == likes.Add:
			return refuse(reader.table.at(errTotalCompared))
		}

		c.done.Add(1)
		c.scopes[scope{m.Edge.Counter, m.Edge.Item.Type}] = true
		b.replays = append(b.replays, m)
		b.names = reader.names(b.names, &m)
		b.lines = append(b.lines, reader.Line())
		if len(b.replays) == c.work.config.Batch {
			full(b)
			b = new(batch)
		}
	}
	return ctx.Err()
}

// addBatch adds each row under the edge that the store keeps it in. A vote also adds an unlike of each rival.
func (c *Comparison) addBatch(ctx context.Context, b *batch, add func(edgeRow) error) error {
	if len(b.replays) == 0 {
		return nil
	}
	rows, err := c.withKeys(ctx, b)
	if err != nil {
		return err
	}
	var followed []likes.Edge
	err = retry.Do(ctx, func() (err error) {
		followed, err = c.store.FollowMerges(ctx, edgesOf(rows))
		return err
	})
	if err != nil {
		return err
	}

	for n, r := range rows {
		// A merge keeps a like that either edge has, but only the latest of two votes.
		rivals := c.work.reader.config.Groups[r.edge.Counter]
		if followed[n] != r.edge && len(rivals) == 0 {
			r.origin = likes.Edge{Item: r.edge.Item, User: r.edge.User}
		}
		r.edge = followed[n]
		if err := add(r); err != nil {
			return err
		}

		if !r.liked {
			continue
		}
		r.liked = false
		for _, r.edge.Counter = range rivals {
			if err := add(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// withKeys converts a batch without storing its text ids. An id that the store lacks gets its likely key, so that a click
// which stores it during the comparison meets its row.
func (c *Comparison) withKeys(ctx context.Context, b *batch) ([]edgeRow, error) {
	keys, err := c.work.keys(ctx, b.names, ids.Fresh)
	if err != nil {
		return nil, err
	}
	var unknown []ids.Name
	for n, key := range keys {
		if key == 0 {
			unknown = append(unknown, b.names[n])
		}
	}
	likely, err := c.work.keys(ctx, unknown, ids.Likely)
	if err != nil {
		return nil, err
	}

	rows := make([]edgeRow, len(b.replays))
	namesPerRow := len(b.names) / len(rows)
	for n, m := range b.replays {
		r := &rows[n]
		*r = edgeRow{edge: m.Edge, clock: m.Fixed, line: b.lines[n], likedAt: m.LikedAt.UnixMicro(), liked: m.Op == likes.Set}
		for at := n * namesPerRow; at < (n+1)*namesPerRow; at++ {
			name, key := b.names[at], keys[at]
			if key == 0 {
				key, likely = likely[0], likely[1:]
				r.newIDs = cmp.Or(r.newIDs, new([2]string))
				r.newIDs[name.Kind] = name.Text
			}
			setKey(&r.edge, name.Kind, key)
		}
	}
	return rows, nil
}

func setKey(e *likes.Edge, kind ids.Kind, key int64) {
	if kind == ids.Users {
		e.User = likes.UserID(key)
	} else {
		e.Item.ID = likes.ItemID(key)
	}
}

func edgesOf(rows []edgeRow) []likes.Edge {
	edges := make([]likes.Edge, len(rows))
	for n := range rows {
		edges[n] = rows[n].edge
	}
	return edges
}
