package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// NewestChange returns the greatest id of a follower's unacknowledged changes, or 0 if it has none.
func (ts tableStore) NewestChange(ctx context.Context, follower string) (id int64, err error) {
	const query = "select coalesce(max(id), 0) from likectl_changes where follower = $1"
	err = ts.read(ctx, "read the newest change", func(tx pgx.Tx) error { return tx.QueryRow(ctx, query, follower).Scan(&id) })
	return id, err
}
