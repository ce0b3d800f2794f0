package cassandra

import (
	"context"
	"fmt"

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
	var names []string
	for _, t := range tables {
		names = append(names, t.name)
	}
	if found.byTime {
		names = append(names, latestTable)
	}
	for _, name := range names {
		if err := s.Query(fmt.Sprintf("TRUNCATE %s.%s", c.Keyspace, name)).WithContext(ctx).Exec(); err != nil {
			return likes.Errorf(likes.ErrUnavailable, "empty %s in %v: %w", name, c, err)
		}
	}
	return nil
}
