package export

import (
	"context"

	"likectl/pkg/base/retry"
	"likectl/pkg/store/sqlstore/tables"
)

// topics reads the topics alongside the items. Both tables have the same key.
type topics struct {
	pages CatalogPages
	rows  []tables.Row
}

func openTopics(ctx context.Context, pages CatalogPages) (topics, error) {
	t := topics{pages: pages}
	err := t.read(ctx, nil)
	return t, err
}

func (t *topics) read(ctx context.Context, after *tables.Row) error {
	return retry.Do(ctx, func() (err error) { t.rows, err = t.pages(ctx, tables.ItemTopics.Name, after); return err })
}

// of returns an item's topic, or "". The items must come in key order.
func (t *topics) of(ctx context.Context, item tables.Row) (topic string, err error) {
	for err == nil && len(t.rows) > 0 && tables.Items.Compare(t.rows[0], item) <= 0 {
		row := t.rows[0]
		if tables.Items.Compare(row, item) == 0 {
			topic = row.Bytes
		}
		if t.rows = t.rows[1:]; len(t.rows) == 0 {
			err = t.read(ctx, &row)
		}
	}
	return topic, err
}
