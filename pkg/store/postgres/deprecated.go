package postgres

import (
	"context"
)

// CheckDurability reads the settings that decide whether an acknowledged like
// survives a crash of the server.
//
// Deprecated: use [Inspector.Look].
func (s *Store) CheckDurability(ctx context.Context) ([]Finding, error) {
	found, err := durability(ctx, &s.pool)
	if err != nil {
		return nil, s.readErr("check durability", err)
	}
	return found, nil
}
