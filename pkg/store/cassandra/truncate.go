package cassandra

import (
	"context"
	"fmt"
	"slices"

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
		err := s.Query(fmt.Sprintf("TRUNCATE %s.%s", c.Keyspace, t.name)).WithContext(ctx).Exec()
		if err == nil && t.name == latestTable {
			err = markFilled(ctx, s, c.Keyspace)
		}
		if err != nil {
			return likes.Errorf(likes.ErrUnavailable, "empty %s in %v: %w", t.name, c, err)
		}
	}
	return nil
}
