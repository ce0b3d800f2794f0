package cassandra

import (
	"context"
	"errors"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
)

// CheckAccess tests that each table can be read and written. It uses the usual consistency level and the highest
// timestamp that likectl writes. The write deletes a row that cannot exist, so no data changes.
func CheckAccess(ctx context.Context, c Config) error {
	s, err := connectOnce(c)
	if err != nil {
		return err
	}
	defer s.session.Load().Close()

	const none = " WHERE counter = 0 AND item_type = 0 AND item_id = 0 AND user_id = 0"
	rows := [][2]string{
		{"item_likes", none + " AND stripe = 0"},
		{"user_likes", none},
		{latestTable, none + " AND stripe = 1 AND liked_at = 0"}, // stripe 0 would match filledRow
	}
	return s.do(ctx, "read and write", likes.ErrUnavailable, len(rows), func(ctx context.Context, on *gocql.Session, i int) error {
		table, where := rows[i][0], rows[i][1]
		return errors.Join(on.Query("DELETE FROM "+table+usingMaxTimestamp+where).WithContext(ctx).Exec(), on.Query("SELECT user_id FROM "+table+where).WithContext(ctx).Exec())
	})
}
