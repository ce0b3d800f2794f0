// Package sketches estimates how many users have liked a hot item, with one of Redis's
// HyperLogLogs for each region that likes came from. The standard error is 0.81 %. A sketch cannot
// forget a user, so an estimate is shown beside the exact count and never in its place.
package sketches

import (
	"context"
	"errors"
	"fmt"
	"time"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// keep is the sketches' TTL, which is renewed while their item is hot.
const keep = 24 * time.Hour

// Sketches accesses the sketches in one region's Redis.
type Sketches struct {
	client  driver.UniversalClient
	regions []string
}

// New returns the sketches of these regions.
func New(client driver.UniversalClient, regions []string) *Sketches {
	return &Sketches{client, regions}
}

// name puts all keys of a counter into one slot of a cluster, so that they can be merged.
func name(k store.Key, part string) string {
	return fmt.Sprintf("hll:{%d:%d:%d}:%s", k.Counter, k.Item.Type, k.Item.ID, part)
}

// seeded is the key suffix that marks a counter's sketches as including its earlier likers. It is not a valid region
// name.
const seeded = "_seeded"

// Add adds likers to a region's sketch. It is idempotent.
func (s *Sketches) Add(ctx context.Context, k store.Key, region int, users []likes.UserID) error {
	key, members := name(k, s.regions[min(region, len(s.regions)-1)]), make([]any, len(users)) // a region may have left
	for i, u := range users {
		members[i] = int64(u)
	}
	_, err := s.client.Pipelined(ctx, func(p driver.Pipeliner) error {
		p.PFAdd(ctx, key, members...)
		p.Expire(ctx, key, keep)
		return nil
	})
	return err
}

// Seeded reports whether a counter's sketches include the likers from before the given generation.
func (s *Sketches) Seeded(ctx context.Context, k store.Key, generation int64) (bool, error) {
	has, err := s.client.Get(ctx, name(k, seeded)).Int64()
	if errors.Is(err, driver.Nil) {
		return false, nil
	}
	return has == generation && err == nil, err
}

// SetSeeded marks a counter's sketches as seeded, and renews their expiry.
func (s *Sketches) SetSeeded(ctx context.Context, k store.Key, generation int64) error {
	_, err := s.client.Pipelined(ctx, func(p driver.Pipeliner) error {
		p.Set(ctx, name(k, seeded), generation, keep)
		for _, r := range s.regions {
			p.Expire(ctx, name(k, r), keep)
		}
		return nil
	})
	return err
}

// Estimate returns the estimated number of distinct likers in each region and across all regions.
func (s *Sketches) Estimate(ctx context.Context, k store.Key) (byRegion map[string]int64, merged int64, err error) {
	byRegion, keys := map[string]int64{}, make([]string, len(s.regions))
	for i, r := range s.regions {
		keys[i] = name(k, r)
		if byRegion[r], err = s.client.PFCount(ctx, keys[i]).Result(); err != nil {
			return nil, 0, err
		}
	}
	merged, err = s.client.PFCount(ctx, keys...).Result()
	return byRegion, merged, err
}
