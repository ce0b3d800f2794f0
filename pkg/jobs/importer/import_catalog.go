package importer

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// catalogBatch collects items, blocks or follows for the next write. These rows have no timestamps, so the row that
// is written last wins. Batches that may have a key in common are therefore written in input order. Meanwhile the
// next ones are read, and their text ids are resolved.
type catalogBatch struct {
	writer  store.CatalogWriter
	size    partSize
	rows    []catalogRow
	line    int64           // the lowest line of these rows and all later ones
	pending []*catalogWrite // the unfinished batches, oldest first
}

// catalogWrite is a batch on its way to the store.
type catalogWrite struct {
	resolved, done chan struct{}
	items          map[likes.Item]bool // set before resolved is closed; if nil, no later batch may overtake this one
	err            error               // set before done is closed
}

func (w *catalogWrite) wait() error {
	<-w.done
	return w.err
}

// precede waits for w unless the later batch has none of its items. It returns w's error if w has ended.
func (w *catalogWrite) precede(later store.CatalogBatch) error {
	<-w.resolved
	if w.items == nil || slices.ContainsFunc(later.Rows, func(r store.CatalogRow) bool { return w.items[r.Item] }) {
		return w.wait()
	}
	select {
	case <-w.done:
		return w.err
	default:
		return nil
	}
}

// SetCatalogWith sets the writer that stores imported items, blocks and follows. Call it before Run.
func (i *Import) SetCatalogWith(w store.CatalogWriter) { i.catalog.writer = w }

func (i *Import) addCatalogRow(ctx context.Context) error {
	if i.sortsItem() {
		return i.collectItem(ctx)
	}
	c := &i.catalog
	if len(c.rows) == 0 {
		c.line = i.reader.Line()
	}
	c.rows = append(c.rows, i.reader.row)
	if len(c.rows) < i.config.Batch {
		return nil
	}
	return i.flushCatalog(ctx, i.config.Lanes-1)
}

// flushCatalog starts to write the collected rows, and waits until no more than the given number of batches are
// unfinished. Once a batch has failed, all later ones fail too.
func (i *Import) flushCatalog(ctx context.Context, unfinished int) (err error) {
	c := &i.catalog
	if rows, line := c.rows, c.line; len(rows) > 0 {
		w := &catalogWrite{resolved: make(chan struct{}), done: make(chan struct{})}
		earlier := c.pending
		go func() {
			defer close(w.done)
			w.err = i.writeCatalog(ctx, w, earlier, rows, line)
		}()
		c.rows = make([]catalogRow, 0, len(rows))
		c.pending = append(c.pending, w)
	}
	for ; len(c.pending) > unfinished; c.pending = c.pending[1:] {
		err = c.pending[0].wait()
	}
	return err
}

// writeCatalog stores one batch, after the earlier batches with which it may have a key in common, and adds it to the summary.
func (i *Import) writeCatalog(ctx context.Context, w *catalogWrite, earlier []*catalogWrite, rows []catalogRow, line int64) error {
	b, err := i.resolveCatalog(ctx, rows)
	// The first batch goes alone, so that an import which is refused changes nothing.
	if err == nil && i.config.ConcurrentItems && b.Table == store.ItemsTable && len(earlier) > 0 {
		w.items = make(map[likes.Item]bool, len(rows))
		for _, r := range b.Rows {
			w.items[r.Item] = true
		}
	}
	close(w.resolved)

	for _, e := range earlier {
		err = cmp.Or(e.precede(b), err)
	}
	var result Summary
	if err == nil {
		result, err = i.storeCatalog(ctx, b)
	}

	// Batches end in order, so the summary covers no line after a failure.
	if len(earlier) > 0 {
		if err := earlier[len(earlier)-1].wait(); err != nil {
			return err
		}
	}
	if err != nil {
		i.recordFailure(line, fromLine(line, err))
		i.sum.Uncertain = !errors.Is(err, likes.ErrInvalid)
		return err
	}

	i.done.Add(int64(len(rows)))
	i.sum.Changed += result.Changed
	i.sum.Merged += result.Merged
	i.sum.NotWidened += result.NotWidened
	i.sum.Erased += result.Erased
	if i.reader.config.Table != store.ItemsTable { // an item is still stored if its owner is erased, only without the owner
		i.sum.Superseded = i.sum.Erased
	}
	i.sum.Unchanged = i.Done() - i.sum.Changed - i.sum.Superseded
	return nil
}

func (i *Import) storeCatalog(ctx context.Context, b store.CatalogBatch) (Summary, error) {
	var sum Summary
	err := inParts(ctx, &i.catalog.size, i.config.CallTimeout, b.Rows, func(ctx context.Context, part []store.CatalogRow) error {
		result, err := i.catalog.writer.WriteCatalog(ctx, store.CatalogBatch{Table: b.Table, Rows: part, NeverWiden: !i.config.Widen})
		if err != nil {
			return err
		}
		sum.Changed += int64(result.Changed)
		sum.NotWidened += int64(result.NotWidened)
		sum.Merged += int64(len(result.Merged))
		sum.Erased += int64(len(result.Erased))
		return nil
	})
	return sum, err
}

func (i *Import) resolveCatalog(ctx context.Context, rows []catalogRow) (store.CatalogBatch, error) {
	if i.catalog.writer == nil {
		return store.CatalogBatch{}, likes.Errorf(likes.ErrInvalid, "this import takes no %s", i.reader.config.Table)
	}

	b := store.CatalogBatch{Table: i.reader.config.Table, Rows: make([]store.CatalogRow, len(rows))}
	var list keyList
	for n, row := range rows {
		b.Rows[n] = row.CatalogRow
		list.add(ids.Items, row.item, (*int64)(&b.Rows[n].Item.ID))
		list.add(ids.Users, row.user, (*int64)(&b.Rows[n].User))
		list.add(ids.Users, row.target, (*int64)(&b.Rows[n].Target))
	}
	return b, i.setKeys(ctx, list, ids.Create)
}
