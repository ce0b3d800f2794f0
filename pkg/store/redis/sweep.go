package redis

import (
	"context"
	"regexp"

	driver "github.com/redis/go-redis/v9"
)

// Sweep scans all keys, and deletes the counts, edges and users' sets under a prefix, which takes the place of
// [Config.Prefix]. It keeps the keys that a read cannot fill again, such as recent writes and rate limits.
func (s *Store) Sweep(ctx context.Context, prefix string) error {
	cached := regexp.MustCompile("^" + regexp.QuoteMeta(prefix) + `(\{[^}]*\})?[cieu]:\d`)
	return s.client.ForEachMaster(ctx, func(ctx context.Context, n *driver.Client) error {
		for cursor := uint64(0); ; {
			limited, cancel := context.WithTimeout(ctx, dialFactor*s.cfg.Timeout)
			keys, next, err := n.Scan(limited, cursor, "", scanBatch).Result()
			cancel()
			if err != nil {
				return readErr(name(n), err)
			}
			var names [][]byte
			for _, key := range keys {
				if cached.MatchString(key) {
					names = append(names, []byte(key))
				}
			}
			if err := s.evictNamed(ctx, names); err != nil || next == 0 {
				return err
			}
			cursor = next
		}
	})
}
