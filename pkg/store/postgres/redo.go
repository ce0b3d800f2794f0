package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/store"
)

// clearRedosSQL skips locked partitions, since waiting for several locks could deadlock with the commit of a window.
const clearRedosSQL = `
with held as materialized (
	select l.* from unnest($2::smallint[], $3::bigint[], $4::bigint[]) as i(p, e, n) cross join lateral (
		select partition, epoch, next from likectl_log where topic = $1::text and ` + partitionRowSQL + ` for share skip locked) l
	where l.epoch = i.e and l.next = i.n)
update likectl_redo r set redo = '' from held h where r.topic = $1 and r.partition = h.partition
returning h.partition, h.epoch, h.next`

// ClearRedos is like [Store.ClearRedo], but handles several partitions in one transaction. It skips partitions that are
// locked, and returns the ones that it cleared.
func (s *Store) ClearRedos(ctx context.Context, topic string, of []store.PartitionLease) (cleared []store.PartitionLease, err error) {
	partitions, epochs, offsets := make([]int64, len(of)), make([]int64, len(of)), make([]int64, len(of))
	for i, share := range of {
		partitions[i], epochs[i], offsets[i] = int64(share.Partition), share.Epoch, share.Next
	}
	err = s.transact(ctx, "clear redo records", func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, clearRedosSQL, topic, partitions, epochs, offsets)
		if err != nil {
			return err
		}
		cleared, err = pgx.CollectRows(rows, func(r pgx.CollectableRow) (share store.PartitionLease, err error) {
			err = r.Scan(&share.Partition, &share.Epoch, &share.Next)
			return share, err
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	return cleared, nil
}
