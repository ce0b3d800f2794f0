package importer

import (
	"context"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Read reads and sorts the source. Only Lines, Skipped and Bad are set in the summary.
func (c *Comparison) Read(ctx context.Context) (sum Summary, err error) {
	if err := c.store.Barrier(ctx); err != nil { // waiting likes may have text ids that are not stored yet
		return sum, err
	}

	c.source, err = sortRows(ctx, func(add func(edgeRow) error) (err error) {
		sum, err = c.reading.runWith(ctx, c.reading.read, func(ctx context.Context, b *batch) error { return c.addBatch(ctx, b, add) })
		return err
	})
	c.addMappedCounters()
	return sum, err
}

// addBatch adds each row to the source. A vote also adds an unlike of each rival.
func (c *Comparison) addBatch(ctx context.Context, b *batch, add func(edgeRow) error) error {
	rows, err := c.withKeys(ctx, b)
	if err != nil {
		return err
	}
	c.addScopes(rows)

	for _, row := range rows {
		if err := add(row); err != nil {
			return err
		}
		if !row.Liked {
			continue
		}
		for _, rival := range c.rivals(row.Edge) {
			if err := add(edgeRow{Edge: rival, Clock: row.Clock, Line: row.Line}); err != nil {
				return err
			}
		}
	}
	c.done.Add(int64(len(rows)))
	return nil
}

// withKeys converts a batch without storing its text ids. An id that the store lacks gets its likely key, so that a click
// which stores it during the comparison meets its row.
func (c *Comparison) withKeys(ctx context.Context, b *batch) ([]edgeRow, error) {
	if err := c.reading.setKeys(ctx, b.keyList(), ids.Fresh); err != nil {
		return nil, err
	}

	rows := make([]edgeRow, len(b.replays))
	var unknown keyList
	for n, m := range b.replays {
		row := &rows[n]
		*row = edgeRow{Edge: m.Edge, Clock: m.Fixed, Line: b.lines[n], LikedAt: m.LikedAt.UnixMicro(), Liked: m.Op == likes.Set}
		if m.Edge.User == 0 {
			row.NewIDs[ids.Users] = b.texts[n][ids.Users]
		}
		if m.Edge.Item.ID == 0 {
			row.NewIDs[ids.Items] = b.texts[n][ids.Items]
		}
		unknown.addEdge(&row.Edge, row.NewIDs)
	}
	return rows, c.reading.setKeys(ctx, unknown, ids.Likely)
}

func (c *Comparison) addScopes(rows []edgeRow) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, row := range rows {
		c.scopes[scope{row.Edge.Counter, row.Edge.Item.Type}] = true
	}
}

// addMappedCounters covers each counter to which --map translates, since the source may just have lost its last row of one.
func (c *Comparison) addMappedCounters() {
	reader := c.reading.reader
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
