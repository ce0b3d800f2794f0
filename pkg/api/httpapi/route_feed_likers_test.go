package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	pages "likectl/pkg/store/listing"
	"likectl/testcontainers/support/bubbletest"
)

// likedInTurn lets the users like an item, the last one latest.
func (f *fixture) likedInTurn(item likes.Item, users ...likes.UserID) {
	for i, user := range users {
		m := likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: user}, LikedAt: time.Unix(1.7e9+int64(i), 0)}
		require.NoError(f.tb, f.catalog.Apply(f.tb.Context(), []likes.Mutation{m})[0].Err)
	}
}

func (f *fixture) put(route, body string) {
	a := f.do(f.request("PUT", "/v1/"+route, body, f.token(1, auth.Service)))
	require.Equal(f.tb, 200, a.status, a.raw)
}

// likersIn returns the member "likers" of a feed of the posts 1 to 4.
func (f *fixture) likersIn(query, token string) string {
	a := f.do(f.request("GET", "/v1/reactions?item_type=post&item_ids=1,2,3,4&"+query, "", token))
	require.Equal(f.tb, 200, a.status, a.raw)
	text, err := json.Marshal(a.body["likers"])
	require.NoError(f.tb, err)
	return string(text)
}

func postOf(id likes.ItemID) likes.Item { return likes.Item{Type: 1, ID: id} }

func TestFeedLikers_FollowTheRulesOfTheList(t *testing.T) {
	f := newFixture(t)
	for id := range likes.ItemID(3) {
		f.likedInTurn(postOf(1+id), 11, 12, 13, 14, 15)
	}
	f.put("items", `{"item_type":"post","item_id":"2","owner_id":"7","counts":"hidden"}`)
	f.put("items", `{"item_type":"post","item_id":"3","owner_id":"7","visibility":"private"}`)
	f.put("blocks", `{"blocker_id":"15","blocked_id":"9"}`)
	f.put("blocks", `{"blocker_id":"9","blocked_id":"13"}`)

	const all = `{"post:1":["15","14"],"post:2":["15","14"],"post:3":["15","14"],"post:4":[]}`
	require.Equal(t, all, f.likersIn("likers=2", f.token(7, auth.User)), "the owner")
	require.JSONEq(t, `{"post:1":["15"],"post:3":["15"],"post:4":[]}`, f.likersIn("likers=1&counter_types=views", f.token(1, auth.Service)))
	require.JSONEq(t, `{"post:1":["15","14","13"],"post:4":[]}`, f.likersIn("likers=3", f.token(8, auth.User)))
	require.JSONEq(t, `{"post:1":["14","12","11"],"post:4":[]}`, f.likersIn("likers=3", f.token(9, auth.User)), "others replace blocked users")
	require.JSONEq(t, `{"post:1":["14"],"post:4":[]}`, f.likersIn("likers=1&user_id=9", f.token(1, auth.Service)))
	require.Equal(t, `{}`, f.likersIn("likers=3", ""), "a visitor who is signed out")
	require.Equal(t, `null`, f.likersIn("likers=0", f.token(8, auth.User)))
}

func TestFeedLikers_AreFoundBehindAnyNumberOfBlockedUsers(t *testing.T) {
	f := newFixture(t)
	users := []likes.UserID{11}
	for user := likes.UserID(100); user < 1300; user++ {
		users = append(users, user)
		_, err := f.catalog.PutBlock(t.Context(), store.Block{Blocker: 9, Blocked: user}, true)
		require.NoError(t, err)
	}
	f.likedInTurn(postOf(1), users...)
	f.api.cfg.Limits.RequestTimeout = time.Hour
	require.Contains(t, f.likersIn("likers=2", f.token(9, auth.User)), `"post:1":["11"]`)
}

func TestFeedLikers_FollowTheAudience(t *testing.T) {
	for audience, want := range map[Audience]string{OwnerOnly: `{"post:1":["11"]}`, ServiceOnly: `{}`} {
		f := newFixture(t, func(c *Config) { c.Likers = map[likes.Counter]Audience{likes.Likes: audience} })
		f.likedInTurn(postOf(1), 11)
		f.likedInTurn(postOf(2), 11)
		f.put("items", `{"item_type":"post","item_id":"1","owner_id":"7"}`)
		require.Equal(t, want, f.likersIn("likers=1", f.token(7, auth.User)))
		require.Equal(t, `{}`, f.likersIn("likers=1", f.token(8, auth.User)))
	}
}

// failingLists fails the reads of likers by time.
type failingLists struct {
	pages.ByTime
	fail func(context.Context) error
}

func (l failingLists) LatestLikers(ctx context.Context, _ likes.Counter, _ []likes.Item, _ likes.Member, _ int) ([][]likes.Member, error) {
	return nil, l.fail(ctx)
}

func TestFeedLikers_AreNamedAsUnknownIfTheyFail(t *testing.T) {
	for name, fail := range map[string]func(context.Context) error{
		"down":   func(context.Context) error { return likes.ErrUnavailable },
		"behind": func(context.Context) error { return likes.ErrNotYet },
		"hung":   func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				f := newFixture(t, func(c *Config) { c.ByTime = failingLists{fail: fail} })
				f.likedInTurn(postOf(1), 11)
				f.put("items", `{"item_type":"post","item_id":"2","owner_id":"7","counts":"hidden"}`)
				began := time.Now()
				body := `{"items":[{"item_type":"post","item_id":"1"},{"item_type":"post","item_id":"2"}],"counter_types":["likes"],"likers":2}`
				a := f.do(f.request("POST", "/v1/reactions", body, f.token(8, auth.User)))
				require.Contains(t, a.raw, `{"counts":{"post:1":{"likes":1},"post:2":{"hidden":true}},"mine":`)
				require.Contains(t, a.raw, `"likers":{},"likers_unknown":["post:1"]`)
				require.Equal(t, "true", a.header.Get("X-Stale-Data"))
				require.LessOrEqual(t, time.Since(began), 500*time.Millisecond)
			})
		})
	}
}

func TestFeedLikers_RefuseOtherNumbers(t *testing.T) {
	f := newFixture(t)
	const items = `"items":[{"item_type":"post","item_id":"1"}]`
	for _, n := range []string{"4", "-1", "1.5", `"2"`, "null"} {
		require.Equal(t, 400, f.do(f.request("GET", "/v1/reactions?item_type=post&item_ids=1&likers="+n, "", "")).status, n)
		require.Contains(t, f.do(f.request("POST", "/v1/reactions", `{`+items+`,"likers":`+n+`}`, "")).raw, "likers: want a number from 0 to 3")
	}
	require.Equal(t, 400, f.do(f.request("POST", "/v1/counts", `{`+items+`,"likers":1}`, "")).status)
}

func TestLatest_CursorsBelongToTheirOrder(t *testing.T) {
	f := newFixture(t)
	f.likedInTurn(postOf(1), 3, 2, 1)
	get := func(query string) answer {
		return f.do(f.request("GET", "/v1/likers?item_type=post&item_id=1&limit=1&order="+query, "", f.token(userA, auth.User)))
	}
	f.like("DELETE", 1, "1")
	first := get("latest")
	require.Contains(t, first.raw, `"user_id":"2"`)
	require.Contains(t, get("latest&cursor="+as[string](t, first.body["next_cursor"])).raw, `"user_id":"3"`)
	for _, query := range []string{"oldest", "id&cursor=" + as[string](t, first.body["next_cursor"]), "latest&cursor=x"} {
		require.Equal(t, 400, get(query).status, query)
	}
}

func TestMyLikes_FilterByType(t *testing.T) {
	f := newFixture(t)
	types := f.api.cfg.Types
	for n := range 9 {
		f.likedInTurn(likes.Item{Type: likes.ItemType(1 + n%3), ID: likes.ItemID(1 + n)}, 7)
	}
	get := func(query string) answer {
		return f.do(f.request("GET", "/v1/me/likes?"+query, "", f.token(7, auth.User)))
	}

	for of, want := range map[likes.ItemType]string{1: "7 4 1", 2: "8 5 2", 3: "9 6 3"} {
		for _, query := range []string{"order=id&limit=1", "order=id&limit=3", "order=id", "order=latest&limit=2"} {
			var got []string
			for cursor, more := "", true; more && len(got) < 9; more = cursor != "" {
				a := get(fmt.Sprintf("%s&item_type=%s&cursor=%s", query, types.Name(of), cursor))
				for _, like := range as[[]any](t, a.body["likes"]) {
					got = append(got, as[string](t, as[map[string]any](t, like)["item_id"]))
				}
				cursor = as[string](t, a.body["next_cursor"])
			}
			require.Equal(t, want, strings.Join(got, " "), "type %d, %s", of, query)
		}
	}

	ofAll := as[string](t, get("order=latest&limit=1").body["next_cursor"])
	require.Equal(t, 400, get("order=latest&item_type=post&cursor="+ofAll).status)
	require.Equal(t, 400, get("item_type=unknown").status)
}
