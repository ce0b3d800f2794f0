package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	// maxSlices limits the ranges of keys into which a sort is cut, since each costs a read of the whole table.
	maxSlices = 16
	// sliceTimeout limits how long a slow reader holds a snapshot, because the snapshot keeps vacuum from working.
	sliceTimeout = 30 * time.Minute
	// sampledKeys is the size of the sample from which a scan estimates how many edges it has to read.
	sampledKeys = 50_000
	// rowsOnPage is about how many edges share a page. If fewer than one of them is wanted, the index is cheaper.
	rowsOnPage = 100
)

var errNoGain = errors.New("reading by key is cheaper, or no connection is spare")

// sortedScan pages through the sorted result of a query that reads the edges in sequence.
type sortedScan struct {
	s        *Store
	snapshot func(context.Context, func(snapshotReader) error) error
	// result has the query's columns. Its key is a prefix of the key of the edges.
	result *tables.Table
	// query takes a condition on the key.
	query string
	only  likes.Counter
	// sortsCounters is set if the query sorts the counters together with the edges.
	sortsCounters bool

	after  tables.Row
	buffer []tables.Row
	ended  bool

	pages  chan []tables.Row // nil until the first page is asked for
	err    error             // set before pages is closed
	cancel context.CancelFunc
}

// next returns up to limit rows after a key. It reports false if the caller must read them by key.
func (c *sortedScan) next(ctx context.Context, after tables.Row, limit int) ([]tables.Row, bool) {
	if c.ended || c.result.Compare(after, c.after) < 0 {
		return nil, false
	}
	c.after = after
	if c.pages == nil {
		c.start(ctx)
	}
	if err := c.fill(ctx, limit); err != nil {
		c.giveUp(ctx, err)
		return nil, false
	}
	return c.buffer[:min(limit, len(c.buffer))], true
}

// fill buffers at least limit rows after c.after, or all that are left. Served rows stay until c.after passes them, because
// a merge of several databases asks for some of them again.
func (c *sortedScan) fill(ctx context.Context, limit int) error {
	for {
		passed, found := slices.BinarySearchFunc(c.buffer, c.after, c.result.Compare)
		if found {
			passed++
		}
		c.buffer = c.buffer[passed:]
		if len(c.buffer) >= limit {
			return nil
		}
		select {
		case page, more := <-c.pages:
			if !more {
				return c.err
			}
			c.buffer = append(c.buffer, page...)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *sortedScan) giveUp(ctx context.Context, cause error) {
	c.stop()
	c.ended = true
	if ctx.Err() == nil && !errors.Is(cause, errNoGain) {
		c.s.log.WarnContext(ctx, "the scan goes on key by key, which is slower; its result is the same", "database", c.s.place, "cause", cause)
	}
}

// stop releases the snapshot. The next page would take a new one.
func (c *sortedScan) stop() {
	if c.pages == nil {
		return
	}
	c.cancel()
	for range c.pages {
		// wait for the reader to end
	}
	c.pages = nil
	c.buffer = nil
}

// start begins to read pages in the background. Cancelling ctx ends the snapshot even while the caller is stuck, as on a
// full pipe.
func (c *sortedScan) start(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	c.cancel = cancel
	c.pages = make(chan []tables.Row, 2)
	from := c.after
	go func() {
		defer close(c.pages)
		c.err = c.read(ctx, from)
	}()
}

func (c *sortedScan) read(ctx context.Context, from tables.Row) error {
	if !c.s.reserveCursor() {
		return errNoGain
	}
	defer c.s.releaseCursor()
	ends, err := c.plan(ctx, from)
	if err != nil {
		return err
	}
	for _, end := range ends {
		if err := c.readSlice(ctx, c.keyIs(">", from)+" and "+c.keyIs("<=", end)); err != nil {
			return err
		}
		from = end
	}
	return c.readSlice(ctx, c.keyIs(">", from))
}

// plan cuts the keys after from into slices that can be sorted. It returns the last key of each but the last.
func (c *sortedScan) plan(ctx context.Context, from tables.Row) (ends []tables.Row, _ error) {
	db := c.s.tableStore()
	size, err := db.size(ctx, tables.Edges)
	if err != nil {
		return nil, err
	}
	keys, err := db.sampleEdges(ctx, size)
	if err != nil {
		return nil, err
	}

	sampled := len(keys)
	keys = slices.DeleteFunc(keys, func(key tables.Row) bool {
		otherCounter := c.only != 0 && tables.EdgeOf(key).Counter != c.only
		return otherCounter || c.result.Compare(key, from) <= 0
	})
	if len(keys)*rowsOnPage <= sampled {
		return nil, errNoGain
	}

	if c.sortsCounters {
		counters, err := db.size(ctx, tables.Counters)
		if err != nil {
			return nil, err
		}
		size += counters
	}

	slices.SortFunc(keys, c.result.Compare)
	wanted := size * int64(len(keys)) / int64(sampled)
	count := int(1 + wanted/c.s.scanLimits.sorted)
	for n := 1; n < count; n++ {
		ends = append(ends, keys[n*len(keys)/count])
	}
	c.s.announceSort(ctx, tables.Edges, wanted/int64(count))
	return ends, nil
}

// sampleEdges returns about sampledKeys keys of edges. It derives the sampling rate from the table's size, since a store that
// was just restored has no statistics.
func (r tableReader) sampleEdges(ctx context.Context, size int64) ([]tables.Row, error) {
	const pageSize = 8 << 10
	percent := min(100, 100*sampledKeys/rowsOnPage*pageSize/float32(max(size, 1)))
	query := fmt.Sprintf("select %s from edges tablesample system ($1::real)", tables.Names("", tables.Edges.KeyColumns()))
	return r.rows(ctx, "sample edges", query, []any{percent})
}

// keyIs returns a condition that compares a row's key with key. It uses literals, because a cursor is declared without
// parameters.
func (c *sortedScan) keyIs(operator string, key tables.Row) string {
	columns := c.result.KeyColumns()
	values := tables.Join(columns, ", ", func(i int, _ tables.Column) string { return strconv.FormatInt(key.N[i], 10) })
	return fmt.Sprintf("(%s) %s (%s)", tables.Names("", columns), operator, values)
}

func (c *sortedScan) readSlice(ctx context.Context, condition string) error {
	ctx, cancel := context.WithTimeout(ctx, sliceTimeout)
	defer cancel()
	if c.only != 0 {
		condition += fmt.Sprintf(" and counter = %d", c.only)
	}
	send := func(rows []tables.Row) error {
		select {
		case c.pages <- rows:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return c.snapshot(ctx, func(r snapshotReader) error {
		return r.fetchAll(ctx, c.result, fmt.Sprintf(c.query, condition), send)
	})
}
