package httpapi

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
	pages "likectl/pkg/store/listing"
)

// lastKnown answers memberships while its store is down.
type lastKnown struct{ likes.Service }

func (lastKnown) Has(_ context.Context, _ likes.Counter, _ likes.UserID, items []likes.Item, _ []likes.Version) []likes.Membership {
	out := make([]likes.Membership, len(items))
	out[0] = likes.Membership{Liked: true, Stale: true}
	return out
}

func (l lastKnown) LikedBy(ctx context.Context, c likes.Counter, u likes.UserID, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	pages.Late(ctx)
	return l.Service.LikedBy(ctx, c, u, cur, limit)
}

func TestReads_SayWhenTheyAreTheLastKnownOnes(t *testing.T) {
	for _, stale := range []bool{false, true} {
		f := newFixture(t, func(c *Config) {
			if stale {
				c.Service = lastKnown{c.Service}
			}
		})
		for _, path := range []string{"/v1/has_liked?item_type=post&item_ids=1,2", "/v1/me/likes"} {
			a := f.do(f.request("GET", path, "", f.token(1, auth.User)))
			require.Equal(t, 200, a.status, a.raw)
			require.Equal(t, stale, a.header.Get("X-Stale-Data") == "true", path)
		}
	}
}

// firstUnknown does not know the user's reactions to the first item of a page.
type firstUnknown struct{ likes.Service }

func (s firstUnknown) Has(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership {
	out := s.Service.Has(ctx, c, user, items, seen)
	out[0] = likes.Membership{Err: likes.ErrUnavailable}
	return out
}

func TestReactions_KeepTheirCountsForALenientClient(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.Service = firstUnknown{c.Service} })
	f.like("POST", 1, "1")
	for prefer, lenient := range map[string]bool{
		"handling=lenient": true, `wait=5, Handling = "lenient"; x=y`: true, "": false, "handling=strict, handling=lenient": false,
	} {
		a := f.do(f.request("GET", "/v1/reactions?item_type=post&item_ids=1,2&counter_types=likes", "", f.token(1, auth.User), "Prefer", prefer))
		require.Equal(t, "true", a.header.Get("X-Stale-Data"))
		if lenient {
			require.Contains(t, a.raw, `{"counts":{"post:1":{"likes":1},"post:2":{"likes":0}},"mine":{"post:2":[]},"mine_unknown":["post:1"],`)
			continue
		}
		require.Contains(t, a.raw, `{"counts":{"post:2":{"likes":0}},"errors":{"post:1":`)
		require.NotContains(t, a.raw, "mine_unknown")
	}
}
