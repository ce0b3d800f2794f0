package httpapi

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/auth"
	"likectl/pkg/likes"
	pages "likectl/pkg/listing"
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
