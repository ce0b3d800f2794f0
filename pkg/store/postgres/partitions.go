package postgres

import (
	"context"
	"fmt"
	"strings"

	"likectl/pkg/likes"
)

// At tier 2, the edges table is hash-partitioned by user. Checking for a duplicate or listing a user's likes then
// reads the index of only one partition. With 16 partitions, that is a sixteenth of the whole index. Vacuum works in
// smaller pieces, and a partition can move to another server. The drawback is that listing an item's likers must read
// all partitions. A like costs 5 to 15% more CPU and 2% less WAL (BenchmarkLayouts). The SQL statements stay the
// same.

// MaxPartitions limits the partition count, since reading an item's edges visits every partition.
const MaxPartitions = 64

// CheckPartitions returns ErrInvalid if the number of partitions is out of range. The value 1 means an unpartitioned table.
func CheckPartitions(n int) error {
	if n < 1 || n > MaxPartitions {
		return likes.Errorf(likes.ErrInvalid, "%d partitions, want 1 (one table) to %d", n, MaxPartitions)
	}
	return nil
}

// partitionsSQL counts the edge partitions. It returns 0 if the table is missing.
const partitionsSQL = `
select coalesce((select case when relkind = 'p' then (select count(*) from pg_inherits where inhparent = c.oid) else 1 end
	from pg_class c where oid = to_regclass('edges')), 0)`

// Partitions returns the number of edge partitions: 1 if unpartitioned, and 0 without the schema.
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

// canPartition reports whether the edge table is empty and unpartitioned.
func canPartition(ctx context.Context, q querier) (ok bool, err error) {
	err = q.QueryRow(ctx, "select ("+partitionsSQL+") = 1 and not exists(select from edges)").Scan(&ok)
	return ok, err
}

// partition splits the edge table into n partitions within the open transaction, and reports whether it did. It leaves
// a non-empty or already partitioned table alone.
func partition(ctx context.Context, on session, n int) (done bool, err error) {
	// Check before taking the blocking lock, since the table is usually
	// partitioned already.
	if ok, err := canPartition(ctx, on); err != nil || !ok || n == 1 {
		return false, err
	}
	if _, err := on.Exec(ctx, "lock table edges in access exclusive mode"); err != nil {
		return false, err
	}
	if ok, err := canPartition(ctx, on); err != nil || !ok {
		return false, err
	}
	if _, err := on.Exec(ctx, withGrants(keepingViewOptions(strings.Join(partitionSQL(n), ";")))); err != nil {
		return false, fmt.Errorf("divide the table of edges: %w", err)
	}
	return true, nil
}

// swapEdgesSQL points likectl_likes at the new table before it drops the old one, so that dependent views survive.
const swapEdgesSQL = `
do $$
declare
	query text := pg_get_viewdef(to_regclass('likectl_likes'));
begin
	alter table edges rename to edges_undivided;
	alter table edges_divided rename to edges;
	if query is not null then
		execute 'create or replace view likectl_likes as ' || query;
	end if;
	drop table edges_undivided;
end $$`

// partitionSQL replaces the empty table with a partitioned one that has the
// same columns and primary key. The fillfactor (see the first migration) is set on
// the partitions.
func partitionSQL(n int) []string {
	all := make([]string, 0, n+6)
	all = append(all,
		"create table edges_divided (like edges including all excluding indexes) partition by hash (user_id)",
		swapEdgesSQL,
		"alter table edges add primary key (counter, item_type, item_id, user_id)")
	for i := range n {
		all = append(all, fmt.Sprintf(
			"create table edges_%d partition of edges for values with (modulus %d, remainder %d) with (fillfactor = 95)", i, n, i))
	}
	return append(all, "do $$ begin if "+recordingSQL+" then"+recordEdgesSQL+" end if; end $$")
}
