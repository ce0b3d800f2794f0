package redis

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/store"
)

// evictBatch keeps a round trip far below the timeout.
const evictBatch = 512

// Evict deletes every key that may hold one of the edges or counts, including the sets of the edges' users. The given
// prefixes take the place of [Config.Prefix].
func (s *Store) Evict(ctx context.Context, prefixes []string, keys []store.CellKey) error {
	var names [][]byte
	for _, prefix := range prefixes {
		for i, k := range keys {
			if names = append(names, appendKey(nil, prefix, k)); k.User == 0 {
				names = append(names, appendItemKey(nil, prefix, k.Item))
				continue
			}
			if names = append(names, appendKey(nil, prefix+recentPrefix, k)); i == 0 || keys[i-1].User != k.User {
				names = append(names, appendUserKey(nil, prefix, k.User))
			}
		}
	}
	for part := range slices.Chunk(names, evictBatch) {
		errs := make([]error, len(part))
		s.unlink(ctx, len(part), func(b []byte, i int) []byte { return append(b, part[i]...) }, errs)
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}
