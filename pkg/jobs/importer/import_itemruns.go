package importer

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// itemRun holds consecutive items with text ids, which are sorted before they are written.
type itemRun struct {
	rows  []itemRow
	bytes int
}

type itemRow struct {
	store.CatalogRow
	line int64
}

// itemRowBytes is the memory of an itemRow and its place in the order.
const itemRowBytes = 96

// sortsItem reports whether the catalog row just read belongs in a run. The first batch does not, so that an import which
// the store refuses ends before it has stored a whole run's text ids.
func (i *Import) sortsItem() bool {
	reading := &i.reader.config
	sorted := i.config.Run > 0 && reading.Table == store.ItemsTable && reading.Text.Any()
	return sorted && i.Lines() > int64(i.config.Batch)
}

// collectItem adds the row just read to the run, and flushes the run if it is full.
func (i *Import) collectItem(ctx context.Context) error {
	row := i.reader.row
	if i.reader.config.Text.Items {
		row.Item.ID = likes.ItemID(i.runNames.add(ids.Items, row.item))
	}
	if i.reader.config.Text.Users {
		row.User = likes.UserID(i.runNames.add(ids.Users, row.user))
	}
	r := &i.itemRun
	r.rows = append(r.rows, itemRow{row.CatalogRow, i.reader.Line()})
	r.bytes += itemRowBytes
	if row.Topic != nil {
		r.bytes += len(*row.Topic)
	}
	if i.runIsFull(len(r.rows), r.bytes) {
		return i.flushItemRun(ctx)
	}
	return nil
}

// flushItemRun stores the run's text ids, and starts to write its rows. After an error it drops the remaining rows.
func (i *Import) flushItemRun(ctx context.Context) error {
	rows := i.itemRun.rows
	if len(rows) == 0 {
		return nil
	}
	i.itemRun = itemRun{rows: rows[:0]}
	if err := i.flushCatalog(ctx, 0); err != nil {
		return err
	}
	keys, err := i.storeRunNames(ctx)
	if err != nil {
		i.recordFailure(rows[0].line, fromLine(rows[0].line, err))
		return err
	}
	for n := range rows {
		i.replaceIndexes(&rows[n].User, &rows[n].Item.ID, keys)
	}
	return i.writeItems(ctx, inStripes(rows, i.config.Batch))
}

func (i *Import) writeItems(ctx context.Context, rows []*itemRow) error {
	// A batch that fails takes all later ones with it, so it reports the lowest line of them all.
	for n := len(rows) - 2; n >= 0; n-- {
		rows[n].line = min(rows[n].line, rows[n+1].line)
	}
	c := &i.catalog
	for part := range slices.Chunk(rows, i.config.Batch) {
		c.line = part[0].line
		if err := ctx.Err(); err != nil {
			i.recordFailure(c.line, err)
			return err
		}
		for _, r := range part {
			c.rows = append(c.rows, catalogRow{CatalogRow: r.CatalogRow})
		}
		if err := i.flushCatalog(ctx, i.config.Lanes-1); err != nil {
			return err
		}
	}
	return nil
}

// inStripes orders items as [Import.flushRun] orders likes, so that a batch covers a narrow range both of owners and of
// items. The rows of one item stay together and in input order, even if their owners differ.
func inStripes(rows []itemRow, batch int) []*itemRow {
	slices.SortFunc(rows, func(a, b itemRow) int {
		return cmp.Or(cmp.Compare(a.Item.Type, b.Item.Type), cmp.Compare(a.Item.ID, b.Item.ID), cmp.Compare(a.line, b.line))
	})
	owners := make([]likes.UserID, len(rows))
	for n := range rows {
		owners[n] = rows[n].User
	}
	slices.Sort(owners)
	stripes := make([][]*itemRow, stripesFor(len(rows), batch))
	stripe := 0
	for n := range rows {
		if n == 0 || rows[n].Item != rows[n-1].Item {
			rank, _ := slices.BinarySearch(owners, rows[n].User)
			stripe = rank * len(stripes) / len(rows)
		}
		stripes[stripe] = append(stripes[stripe], &rows[n])
	}
	return slices.Concat(stripes...)
}
