package keycollect

import (
	"context"

	"likectl/pkg/ids"
	"likectl/pkg/store/sqlstore/tables"
)

// passes estimates the number of passes from the last key of the first one. Keys are hashes, so they are spread evenly.
func passes(last int64, more bool) int64 {
	if !more {
		return 1
	}
	const keys = ids.FirstHandle - ids.FirstItem
	return 1 + keys/(last-ids.FirstItem)
}

// estimate reports how many rows that many passes read, by the databases' statistics.
func (c Collector) estimate(ctx context.Context, passes int64) error {
	scanned := tables.Where(showsUse)
	if !c.DryRun {
		scanned = append(scanned, cleaned...)
	}
	if !c.DryRun && c.Copies != nil {
		scanned = append(scanned, tables.Counters)
	}
	var rows int64
	for _, db := range c.Databases {
		for _, t := range scanned {
			n, err := db.Tables().Estimate(ctx, t)
			if err != nil {
				return err
			}
			rows += n
		}
	}
	c.Expect(passes * rows)
	return nil
}
