package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// evictBatch keeps a round trip far below the timeout.
const evictBatch = 512

// scanBatch is the number of keys that one SCAN looks at. It blocks Redis for about a millisecond.
const scanBatch = 2000

// Evict deletes every key that may hold one of the edges or counts, including the sets of the edges' users. The given
// prefixes take the place of [Config.Prefix].
func (s *Store) Evict(ctx context.Context, prefixes []string, keys []store.CacheKey) error {
	var names [][]byte
	for _, prefix := range prefixes {
		for i, k := range keys {
			names = append(names, entryNames(prefix, keys)(nil, i))
			if k.User == 0 {
				continue
			}
			names = append(names, appendKey(nil, prefix+recentPrefix, k))
			if i == 0 || keys[i-1].User != k.User {
				names = append(names, appendUserKey(nil, prefix, k.User))
			}
		}
	}
	return s.evictNamed(ctx, names)
}

func (s *Store) evictNamed(ctx context.Context, names [][]byte) error {
	for part := range slices.Chunk(names, evictBatch) {
		errs := make([]error, len(part))
		s.unlink(ctx, len(part), func(b []byte, i int) []byte { return append(b, part[i]...) }, errs)
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

// SweepUser scans all keys, and deletes those of a user's edges. Nothing else finds the ones that a snapshot or a promoted
// replica has brought back. It returns [likes.ErrNotYet] if a server refuses the scan and has lately loaded keys from disk.
func (s *Store) SweepUser(ctx context.Context, prefixes []string, user likes.UserID) error {
	return s.client.ForEachMaster(ctx, func(ctx context.Context, n *driver.Client) error {
		for cursor := uint64(0); ; {
			limited, cancel := context.WithTimeout(ctx, dialFactor*s.cfg.Timeout)
			keys, next, err := n.Scan(limited, cursor, fmt.Sprintf("*e:*:%d", user), scanBatch).Result()
			cancel()
			if driver.HasErrorPrefix(err, "NOPERM") || driver.HasErrorPrefix(err, "unknown command") {
				return s.checkNotLoaded(ctx, n)
			} else if err != nil {
				return readErr(name(n), err)
			}
			if err := s.evictNamed(ctx, edgeKeys(keys, prefixes)); err != nil || next == 0 {
				return err
			}
			cursor = next
		}
	})
}

// edgeKeys returns those keys that hold edges under one of the prefixes.
func edgeKeys(keys, prefixes []string) (names [][]byte) {
	for _, key := range keys {
		if slices.ContainsFunc(prefixes, func(prefix string) bool {
			return strings.HasPrefix(key, prefix+"e:") || strings.HasPrefix(key, prefix+recentPrefix+"e:")
		}) {
			names = append(names, []byte(key))
		}
	}
	return names
}

// checkNotLoaded returns [likes.ErrNotYet] while keys that a server has loaded at its start may not have expired.
func (s *Store) checkNotLoaded(ctx context.Context, n *driver.Client) error {
	ctx, cancel := context.WithTimeout(ctx, dialFactor*s.cfg.Timeout)
	defer cancel()
	info, err := n.Info(ctx).Result()
	if err != nil {
		return readErr(name(n), err)
	}
	left := s.cfg.RecentTTL + s.cfg.RecentTTL/10 - time.Duration(infoInt(info, "uptime_in_seconds"))*time.Second
	if left <= 0 || infoInt(info, "rdb_last_load_keys_loaded") == 0 && infoInt(info, "aof_enabled") == 0 {
		return nil
	}
	return likes.Errorf(likes.ErrNotYet, "redis %s may have loaded them from disk, and refuses SCAN; add +scan to its user's ACL, or verify again in %v", name(n), left)
}
