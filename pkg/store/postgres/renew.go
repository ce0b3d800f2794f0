package postgres

import (
	"context"
	"slices"

	"likectl/pkg/shard"
	"likectl/pkg/store"
)

// renewSQL extends an aggregator's leases if the aggregator already holds its fair number of partitions. Otherwise it
// returns no rows, and the caller falls back to the SQL function likectl_lease. That function scans all of a topic's
// partitions under one lock. Using it for every renewal would limit a topic of 4,096 partitions to about 50
// aggregators.
const renewSQL = `
with mine as materialized (select partition from likectl_log where topic = $1::text and member = $3::text),
me as (
	update likectl_members set until = clock_timestamp() + $4::bigint * interval '1 microsecond'
	where topic = $1 and member = $3 and not blind and not $5::bool and until >= now() and (select count(*) from mine) = (
		select ceil($2::bigint::numeric / nullif(count(*), 0)) from likectl_members
		where topic = $1 and not blind and until between now() and clock_timestamp() + interval '1 minute')
	returning until),
held as materialized (
	select partition from likectl_log where topic = $1 and partition = any(array(table mine)) and member = $3 and exists (table me)
	order by partition for update)
update likectl_log set until = (select until from me) where topic = $1 and partition = any(array(select partition from held))
returning partition, epoch, next, unpublished`

const renewStatement = "likectl_renew"

// Lease implements [store.Ledger].
func (s *Store) Lease(ctx context.Context, ask store.LeaseAsk) (shares []store.Share, err error) {
	if err := ask.Check(); err != nil {
		return nil, err
	}
	if ask.Partitions > shard.Slots+1 { // with fewer partitions, the full scan in likectl_lease is cheap
		if shares, err = s.lease(ctx, renewStatement, ask); err != nil || len(shares) > 0 {
			slices.SortFunc(shares, func(a, b store.Share) int { return a.Partition - b.Partition })
			return shares, err
		}
	}
	return s.lease(ctx, leaseStatement, ask)
}
