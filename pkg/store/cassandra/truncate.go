package cassandra

import (
	"context"
	"fmt"
	"slices"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
)

// Truncate deletes all edges of the keyspace. Every node must be up.
func Truncate(ctx context.Context, c Config) error {
	c.Timeout = max(c.Timeout, schemaTimeout)
	s, err := connect(c, "")
	if err != nil {
		return err
	}
	defer s.Close()
	found, err := inspect(ctx, s, c)
	if err != nil {
		return err
	}

	for _, t := range tables {
		if slices.Contains(found.Missing, t.name) {
			continue
		}
		err := truncate(ctx, s, c.Keyspace, t.name)
		if err == nil && t.name == latestTable {
			err = markFilled(ctx, s, c.Keyspace)
		}
		if err != nil {
			return likes.Errorf(likes.ErrUnavailable, "empty %s in %v: %w", t.name, c, err)
		}
	}
	return nil
}

// truncate empties a table without a snapshot, which would keep the rows of users who are erased later.
func truncate(ctx context.Context, on *gocql.Session, keyspace, table string) error {
	allowSnapshots(ctx, on, keyspace, table, false)
	if table != latestTable { // a snapshot saves the edges from an operator's mistake
		defer allowSnapshots(ctx, on, keyspace, table, true)
	}
	return on.Query(fmt.Sprintf("TRUNCATE %s.%s", keyspace, table)).WithContext(ctx).Exec()
}

// allowSnapshots sets whether emptying or dropping a table leaves a snapshot. That needs Cassandra 5.0 and the permission
// ALTER. Without them, `doctor` reports the snapshots; see [Found.Snapshots].
func allowSnapshots(ctx context.Context, on *gocql.Session, keyspace, table string, allow bool) {
	_ = on.Query(fmt.Sprintf("ALTER TABLE %s.%s WITH allow_auto_snapshot = %t", keyspace, table, allow)).WithContext(ctx).Exec()
}
