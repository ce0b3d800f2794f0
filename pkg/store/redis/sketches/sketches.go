// Package sketches estimates how many users have liked a hot item. It keeps one Redis HyperLogLog, called a sketch, for
// each region in which the item was liked. The standard error is 0.81%. An unlike cannot remove a user from a sketch,
// so an estimate is only shown beside the exact count and never replaces it.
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
	client  any // with the driver's type here, every importer would compile its generic code again
	regions []string
	cache   Cache // nil if every call is allowed
}

// Cache says whether this process may use its Redis.
type Cache interface{ Refusal() error }

// New returns the sketches of these regions.
func New(client driver.UniversalClient, regions []string) *Sketches {
	return &Sketches{client: client, regions: regions}
}

// In returns sketches whose calls fail while the cache belongs to another store.
func (s *Sketches) In(cache Cache) *Sketches {
	return &Sketches{client: s.client, regions: s.regions, cache: cache}
}

func (s *Sketches) refusal() error {
	if s.cache == nil {
		return nil
	}
	return s.cache.Refusal()
}

func clientOf(s *Sketches) driver.UniversalClient {
	return s.client.(driver.UniversalClient) //nolint:forcetypeassert // New has stored it
}

// name returns the Redis key of a sketch. Its hash tag puts all sketches of a counter in one cluster slot, so that
// Redis can merge them.
func name(k store.Key, part string) string {
	return fmt.Sprintf("hll:{%d:%d:%d}:%s", k.Counter, k.Item.Type, k.Item.ID, part)
}

// seeded is the suffix of a marker key. The marker says that the sketches include the users who liked the item before
// it became hot. The suffix is not a valid region name, so it cannot collide with the key of a sketch.
const seeded = "_seeded"

// Add adds likers to a region's sketch. It is idempotent.
func (s *Sketches) Add(ctx context.Context, k store.Key, region int, users []likes.UserID) error {
	if err := s.refusal(); err != nil {
		return err
	}
	// The index can be out of range if a region has been removed.
	key, members := name(k, s.regions[min(region, len(s.regions)-1)]), make([]any, len(users))
	for i, u := range users {
		members[i] = int64(u)
	}
	_, err := clientOf(s).Pipelined(ctx, func(p driver.Pipeliner) error {
		p.PFAdd(ctx, key, members...)
		p.Expire(ctx, key, keep)
		return nil
	})
	return err
}

// Seeded reports whether a counter's sketches include the users who liked the item before it became hot. It returns
// true only if SetSeeded was called with the same generation.
func (s *Sketches) Seeded(ctx context.Context, k store.Key, generation int64) (bool, error) {
	if err := s.refusal(); err != nil {
		return false, err
	}
	has, err := clientOf(s).Get(ctx, name(k, seeded)).Int64()
	if errors.Is(err, driver.Nil) {
		return false, nil
	}
	return has == generation && err == nil, err
}

// SetSeeded records that a counter's sketches include the users who liked the item before it became hot. It also renews
// the TTL of the sketches.
func (s *Sketches) SetSeeded(ctx context.Context, k store.Key, generation int64) error {
	if err := s.refusal(); err != nil {
		return err
	}
	_, err := clientOf(s).Pipelined(ctx, func(p driver.Pipeliner) error {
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
	if err := s.refusal(); err != nil {
		return nil, 0, err
	}
	byRegion, keys := map[string]int64{}, make([]string, len(s.regions))
	for i, r := range s.regions {
		keys[i] = name(k, r)
		if byRegion[r], err = clientOf(s).PFCount(ctx, keys[i]).Result(); err != nil {
			return nil, 0, err
		}
	}
	merged, err = clientOf(s).PFCount(ctx, keys...).Result()
	return byRegion, merged, err
}
