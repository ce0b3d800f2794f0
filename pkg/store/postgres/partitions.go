package postgres

import (
	"context"
	"fmt"

	"likectl/pkg/likes"
)

// At tier 2 edges are spread over partitions by a hash of the user: a user's likes
// lie in one of them, so dedup checks and "my likes" touch one index of a sixteenth
// of the size, vacuum works on one part after the other, and a part is what moves to
// another server. An item's likers are merged from all of them; counts read none.
// The statements are the same. A like costs the server 5 to 15 % more time,
// and 2 % less log (BenchmarkLayouts).

// MaxPartitions is the most there may be: every read of an item's edges visits all.
const MaxPartitions = 64

// CheckPartitions returns ErrInvalid unless there may be so many; 1 is one table.
func CheckPartitions(n int) error {
	if n < 1 || n > MaxPartitions {
		return likes.Errorf(likes.ErrInvalid, "%d partitions, want 1 (one table) to %d", n, MaxPartitions)
	}
	return nil
}

// partitionsSQL: 0 where there is no such table.
const partitionsSQL = `
select coalesce((select case when relkind = 'p' then (select count(*) from pg_inherits where inhparent = c.oid) else 1 end
	from pg_class c where oid = to_regclass('edges')), 0)`

// Partitions returns in how many partitions a database keeps its edges: 1 is one
// table, 0 a database without the schema.
func Partitions(ctx context.Context, dsn string) (n int, err error) {
	on, err := connectTo(ctx, dsn)
	if err != nil {
		return 0, fmt.Errorf("partitions of %w", err)
	}
	defer func() { _ = on.Close(context.WithoutCancel(ctx)) }()
	if err := on.QueryRow(ctx, partitionsSQL).Scan(&n); err != nil {
		return 0, likes.Errorf(likes.ErrUnavailable, "partitions of %s: %w", place(on.Config()), err)
	}
	return n, nil
}

// dividable says whether the edges are one table, and empty.
func dividable(ctx context.Context, q querier) (ok bool, err error) {
	err = q.QueryRow(ctx, "select ("+partitionsSQL+") = 1 and not exists(select from edges)").Scan(&ok)
	return ok, err
}

// partition divides the table of edges in the open transaction if it is one table and
// empty, and says whether it did. A table with edges stays as it is, and so do other
// partitions: moving edges while they are written is not a matter of the schema.
func partition(ctx context.Context, on session, n int) (done bool, err error) {
	// First without the lock, for which everybody else would wait: mostly it is done.
	if ok, err := dividable(ctx, on); err != nil || !ok || n == 1 {
		return false, err
	}
	if _, err := on.Exec(ctx, "lock table edges in access exclusive mode"); err != nil {
		return false, err
	}
	if ok, err := dividable(ctx, on); err != nil || !ok {
		return false, err
	}
	for _, statement := range partitionSQL(n) {
		if _, err := on.Exec(ctx, statement); err != nil {
			return false, fmt.Errorf("divide the table of edges: %w", err)
		}
	}
	return true, nil
}

// partitionSQL puts a divided table in the place of the empty one, with the same
// columns and indexes. What a table has beside them, its fillfactor (see the first
// migration), the partitions have.
func partitionSQL(n int) []string {
	all := make([]string, 0, n+5)
	all = append(all,
		"create table edges_divided (like edges including all) partition by hash (user_id)",
		"drop table edges",
		"alter table edges_divided rename to edges",
		"alter index edges_divided_pkey rename to edges_pkey",
		"alter index edges_divided_user_id_counter_item_type_item_id_idx rename to edges_by_user")
	for i := range n {
		all = append(all, fmt.Sprintf(
			"create table edges_%d partition of edges for values with (modulus %d, remainder %d) with (fillfactor = 95)", i, n, i))
	}
	return all
}
