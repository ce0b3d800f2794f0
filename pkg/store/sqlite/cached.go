package sqlite

import "context"

// SetCached sets whether transactions insert dirty rows. This is initially on after [OpenCached] and off after [Open].
func (s *Store) SetCached(ctx context.Context, cached bool) error {
	c, err := s.take(ctx, s.writer, "change whether there is a cache")
	if err != nil {
		return err
	}
	s.dirty.cached = cached
	s.writer <- c
	return nil
}
