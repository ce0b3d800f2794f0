package tiertest

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/store"
)

// Drift adds n to a stored Postgres counter without adding edges, for [Cluster.Drift]. It also raises the version and
// writes a dirty row, because a cache ignores a new value with the same version.
func Drift(ctx context.Context, dsn string, k store.Key, n int64) error {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	tag, err := conn.Exec(ctx, `with dirty as (
		insert into cache_dirty (counters, types, items, users) values (array[$2::smallint], array[$3::smallint], array[$4::bigint], array[0::bigint]))
		update counters set count = count + $1, version = version + 1 where counter = $2 and item_type = $3 and item_id = $4`,
		n, int16(k.Counter), int16(k.Item.Type), int64(k.Item.ID))
	if err == nil && tag.RowsAffected() != 1 {
		err = fmt.Errorf("%d counters of %v", tag.RowsAffected(), k)
	}
	return err
}

// DriftSplit is [Drift] for a database of tier 4 or 5.
func DriftSplit(ctx context.Context, dsn string, k store.Key, n int64) error {
	if k.Counter.IsTally() {
		return Drift(ctx, dsn, k, n)
	}
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	tag, err := conn.Exec(ctx, `with dirty as (
		insert into cache_dirty (counters, types, items, users) values (array[$2::smallint], array[$3::smallint], array[$4::bigint], array[0::bigint]))
		update edge_counts set count = count + $1, changes = changes + 1
		where counter = $2 and item_type = $3 and item_id = $4 and shard = generation % 2`, n, k.Counter, k.Item.Type, k.Item.ID)
	if err == nil && tag.RowsAffected() == 0 {
		err = fmt.Errorf("there is no counter %v", k)
	}
	return errors.Join(err, conn.Close(ctx))
}
