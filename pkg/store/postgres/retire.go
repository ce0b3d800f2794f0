package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// ScanEdges returns the registers that follow the given edge in key order, including unlikes. It also returns the
// position of the next page, or the zero Edge at the end.
func (s *Store) ScanEdges(ctx context.Context, after likes.Edge, limit int) ([]store.SlotEdge, likes.Edge, error) {
	var all shard.Set
	for slot := range all {
		all[slot] = true
	}
	page, err := s.SlotEdges(ctx, &all, after, limit)
	if !page.More {
		page.Next = likes.Edge{}
	}
	return page.Rows, page.Next, err
}

// dropBatch is how many counts are deleted in one transaction.
const dropBatch = 10_000

// DropEdges deletes the edges of tiers 1 to 3 and their counts. Tallies stay.
func (s *Store) DropEdges(ctx context.Context) error {
	if err := s.truncate(ctx, "edges"); err != nil {
		return err
	}
	for more := true; more; {
		err := s.transact(ctx, "delete the counts of the old tier", func(tx pgx.Tx) error {
			tag, err := tx.Exec(ctx, "delete from counters where ctid = any(array(select ctid from counters where counter = any($1::smallint[]) limit $2::int))",
				setCounters(), dropBatch)
			more = tag.RowsAffected() > 0
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// DropEdgeCounts deletes all [store.CountLedger] data.
func (s *Store) DropEdgeCounts(ctx context.Context) error {
	if err := s.truncate(ctx, "edge_counts, likectl_redo, likectl_placements"); err != nil {
		return err
	}
	return s.change(ctx, "end the recounts", dropRecountsSQL)
}

// truncate empties tables. It uses a short lock timeout, because other statements queue behind it while it waits.
func (s *Store) truncate(ctx context.Context, tables string) error {
	return s.transact(ctx, "empty "+tables, func(tx pgx.Tx) error {
		if err := interruptAutovacuum(ctx, tx, tables); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, "set local lock_timeout = 100; truncate "+tables)
		return err
	})
}
