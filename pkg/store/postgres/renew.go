package postgres

import (
	"context"
	"slices"

	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// renewSQL is the heartbeat of an aggregator that still holds its fair number of partitions among those in $6. Otherwise
// it returns no rows, and the caller falls back to the SQL function likectl_lease. That function reads all of a topic's
// partitions under one lock. Using it for every renewal would limit a topic of 4,096 partitions to a few dozen
// aggregators.
const renewSQL = `
with mine as materialized (
	select l.* from unnest($6::smallint[]) as i(p) cross join lateral (select * from likectl_log where topic = $1::text and ` + partitionRowSQL + `) l
	where l.member = $3::text),
me as (
	update likectl_members set until = clock_timestamp() + $4::bigint * interval '1 microsecond'
	where topic = $1 and member = $3 and not blind and not $5::bool and until >= now() and (select count(*) from mine) = (
		select ceil($2::bigint::numeric / nullif(count(*), 0)) from likectl_members
		where topic = $1 and not blind and until between now() and clock_timestamp() + interval '1 minute')
	returning until)
select partition, epoch, next, unpublished from mine where exists (table me) order by partition`

const renewStatement = "likectl_renew"

// leaseHolder is a key of Store.leased.
type leaseHolder struct{ topic, member string }

// Lease implements [store.Ledger].
func (s *Store) Lease(ctx context.Context, ask store.LeaseAsk) ([]store.PartitionLease, error) {
	if err := ask.Check(); err != nil {
		return nil, err
	}
	if ask.Partitions <= shard.Slots+1 { // with so few, likectl_lease is cheap
		return s.lease(ctx, leaseStatement, ask, nil)
	}
	// A failed call may have taken partitions, so only a successful one is remembered.
	holder := leaseHolder{ask.Topic, ask.Member}
	remembered, _ := s.leased.LoadAndDelete(holder)
	last, _ := remembered.([]store.PartitionLease)
	shares, err := s.renew(ctx, ask, last)
	if err == nil && len(shares) == 0 {
		shares, err = s.lease(ctx, leaseStatement, ask, nil)
	}
	if err == nil {
		s.leased.Store(holder, slices.Clone(shares))
	}
	return shares, err
}

func (s *Store) renew(ctx context.Context, ask store.LeaseAsk, last []store.PartitionLease) ([]store.PartitionLease, error) {
	if len(last) == 0 {
		return nil, nil
	}
	return s.lease(ctx, renewStatement, ask, last)
}
