package cassandra

import (
	"context"
	"fmt"

	"likectl/pkg/likes"
)

// Truncate deletes all edges of the keyspace. Every node must be up.
func Truncate(ctx context.Context, c Config) error {
	c.Timeout = max(c.Timeout, schemaTimeout)
	s, err := c.connect("")
	if err != nil {
		return err
	}
	defer s.Close()
	for _, t := range tables {
		if err := s.Query(fmt.Sprintf("TRUNCATE %s.%s", c.Keyspace, t.name)).WithContext(ctx).Exec(); err != nil {
			return likes.Errorf(likes.ErrUnavailable, "empty %s in %v: %w", t.name, c, err)
		}
	}
	return nil
}
