package tier2

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

// Likers implements [likes.Service].
func (s *Service) Likers(ctx context.Context, c likes.Counter, item likes.Item, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	return listing.Likers(ctx, guarded{s}, c, item, cur, limit)
}

// LikedBy implements [likes.Service].
func (s *Service) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	return listing.LikedBy(ctx, guarded{s}, c, user, cur, limit)
}

// LatestLikers implements [listing.ByTime].
func (s *Service) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	return list(ctx, s, func(ctx context.Context, from listing.Database) ([][]likes.Member, error) {
		return from.LatestLikers(ctx, c, items, after, limit)
	})
}

// LatestLikes implements [listing.ByTime].
func (s *Service) LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	return list(ctx, s, func(ctx context.Context, from listing.Database) ([]likes.Member, error) {
		return from.LatestLikes(ctx, c, user, of, after, limit)
	})
}

// guarded is the [listing.Store] of a service.
type guarded struct{ s *Service }

func (g guarded) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error) {
	return list(ctx, g.s, func(ctx context.Context, from listing.Database) ([]likes.Member, error) {
		return from.Likers(ctx, c, item, after, limit)
	})
}

func (g guarded) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error) {
	return list(ctx, g.s, func(ctx context.Context, from listing.Database) ([]likes.Member, error) {
		return from.LikedBy(ctx, c, user, after, limit)
	})
}

// list chooses the database for listings, which are the most expensive reads. It uses the replica if the replica is
// current and the request has no version token. Otherwise it uses the primary. While the primary is down, it uses even a
// stale replica, as [likes.Contract] allows.
func list[Page any](ctx context.Context, s *Service, read func(context.Context, listing.Database) (Page, error)) (page Page, err error) {
	if s.closeBehind() && !listing.IsExact(ctx) && s.primaryBreaker.Up() {
		if page, err = read(ctx, s.replica); !errors.Is(err, likes.ErrUnavailable) {
			return page, err
		}
	}
	err = s.primaryBreaker.Do(ctx, func(ctx context.Context) error {
		page, err = read(ctx, s.primary)
		return err
	})
	if errors.Is(err, likes.ErrUnavailable) && s.replica != nil {
		return read(ctx, s.replica)
	}
	return page, err
}

// closeBehind reports whether the replica's lag is small enough for it to serve listings. The replica never moves
// backwards, so a listing that is read afterwards is at least as fresh.
func (s *Service) closeBehind() bool {
	return s.replica != nil && s.replicaAsOf != nil && time.Since(s.replicaAsOf()) <= s.timing.closeBehind
}
