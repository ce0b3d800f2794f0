package clusters

import (
	"context"

	"likectl/pkg/visibility"
)

// Restricted implements [visibility.Lister] in database 0.
func (s *Store) Restricted(ctx context.Context, limit int) (list *visibility.Restricted, err error) {
	if lister, ok := s.dbs[0].(visibility.Lister); ok {
		list, err = lister.Restricted(ctx, limit)
	}
	return list, err
}
