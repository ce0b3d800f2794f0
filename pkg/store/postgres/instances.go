package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var _ store.Instances = (*Store)(nil)

// The table lock serializes lease requests, so two callers cannot get the same instance id. Leases expire by the
// database server's clock, the same clock on which the timestamps of operations are based.
const (
	lockInstancesSQL = "lock table likectl_instances in share row exclusive mode"

	renewInstanceSQL = "update likectl_instances set until = clock_timestamp() + $2::interval where holder = $1 returning id"

	// Id 0 is taken last, because pkg/serving/writerules recognizes imported rows by it.
	takeInstanceSQL = `
insert into likectl_instances as t (id, holder, until)
select n, $1, clock_timestamp() + $2::interval
from generate_series(0, $4::int - 1) as n left join likectl_instances i on i.id = n
where i.id is null or i.until < clock_timestamp() - $3::interval
order by n = 0, i.until nulls first, n limit 1
on conflict (id) do update set holder = excluded.holder, until = excluded.until
returning id`

	leaveInstanceSQL = "update likectl_instances set holder = '', until = clock_timestamp() where holder = $1"
)

// LeaseInstance implements [store.Instances].
func (s *Store) LeaseInstance(ctx context.Context, ask store.InstanceAsk) (id uint16, err error) {
	if err := ask.Check(); err != nil {
		return 0, err
	}
	err = s.transact(ctx, "lease an instance id", func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, lockInstancesSQL); err != nil {
			return fmt.Errorf("wait for others: %w", err)
		}
		none, err := noRow(tx.QueryRow(ctx, renewInstanceSQL, ask.Holder, ask.TTL).Scan(&id))
		if err != nil || !none {
			return err
		}
		none, err = noRow(tx.QueryRow(ctx, takeInstanceSQL, ask.Holder, ask.TTL, ask.Rest, store.InstanceIDs).Scan(&id))
		if none && ask.NoRegions {
			none, err = noRow(tx.QueryRow(ctx, takeInstanceSQL, ask.Holder, ask.TTL, ask.Rest, likes.MaxInstance+1).Scan(&id))
		}
		if none {
			return &refusedError{store.ErrNoInstance()}
		}
		return err
	})
	return id, err
}

// LeaveInstance implements [store.Instances].
func (s *Store) LeaveInstance(ctx context.Context, holder string) error {
	return s.transact(ctx, "give an instance id back", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, leaveInstanceSQL, holder)
		return err
	})
}
