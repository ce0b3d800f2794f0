package httpapi

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/changes"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
)

// someActivity has one change, ranks the items 1 to 3, and says that user B likes everything.
func someActivity() Activity {
	return Activity{
		Changes: func(_ context.Context, cursor string, _ int) (changes.Page, error) {
			page := changes.Page{Changes: []changes.Change{}, NextCursor: "end"}
			switch cursor {
			case "":
				page.Changes = append(page.Changes, changes.Change{ItemID: "1", ItemType: "post", Action: "unlike", Cause: "erasure", Time: time.Now().UTC()})
			case "old":
				return page, changes.ErrExpired
			}
			return page, nil
		},
		Top: func(context.Context, toplists.Query) (toplists.List, error) {
			return toplists.List{Items: []toplists.Item{{ID: 1, Count: 30}, {ID: 2, Count: 20}, {ID: 3, Count: 10}}, Since: time.Now().UTC()}, nil
		},
		History: func(context.Context, store.Key, int) ([]toplists.DayCount, error) {
			return []toplists.DayCount{{Date: time.Now().UTC(), Count: 30}}, nil
		},
		Followed: func(_ context.Context, _ likes.Counter, _ likes.UserID, items []likes.Item) (found []likes.Member, _ bool, _ error) {
			for _, item := range items {
				found = append(found, likes.Member{Edge: likes.Edge{Item: item, User: userB}})
			}
			return found, false, nil
		},
	}
}

func TestPrivateItemsAndHiddenCountsHaveNoRankAndNoLikers(t *testing.T) {
	f := newFixture(t)
	for _, item := range []string{`"1","visibility":"private"}`, `"2","counts":"hidden"}`} {
		a := f.do(f.request("PUT", "/v1/items", `{"item_type":"post","owner_id":"105","item_id":`+item, f.token(backend, auth.Service)))
		require.Equal(t, 200, a.status, a.raw)
	}
	get := func(user likes.UserID, path string) string {
		return f.do(f.request("GET", path, "", f.token(user, auth.User))).raw
	}
	const list, likers = "/v1/top?item_type=post&window=1h&limit=", "/v1/followed_likers?item_type=post&item_ids=1,2,3"
	require.Contains(t, get(userA, list+"1"), `[{"item_id":"3","item_type":"post","count":10}]`)
	require.Equal(t, 1, strings.Count(f.do(f.request("GET", list+"5", "", f.token(backend, auth.Service))).raw, "item_id"))
	require.Equal(t, 3, strings.Count(get(owner, list+"5"), "item_id"))
	require.Contains(t, get(userA, list+"5&offset=1"), `"items":[]`)
	require.Contains(t, get(owner, list+"1&offset=1"), `[{"item_id":"2"`)
	require.Contains(t, get(userA, "/v1/history?type=post&item_id=2"), `{"hidden":true,"days":[]}`)
	require.Contains(t, get(owner, "/v1/history?type=post&item_id=2"), `"count":30`)
	require.Contains(t, get(userA, likers), `{"1":[],"2":[],"3":["102"]}`)
	require.Contains(t, get(owner, likers), `{"1":["102"],"2":["102"],"3":["102"]}`)
	require.NotContains(t, get(owner, likers+"&counter=saves"), "102")
}

func TestActivityRefusals(t *testing.T) {
	on, off := newFixture(t), newFixture(t, func(c *Config) { c.Activity = Activity{} })
	for f, cases := range map[*fixture]map[string]string{
		off: {"changes": "changes.enabled", "top?type=post": "top.enabled", "history?type=post&item_id=1": "top.enabled"},
		on: {
			"changes?cursor=old": "likectl export", "changes?wait=61": "wait:", "top": "item_type:", "top?type=post&window=2h": "window:",
			"top?type=post&order=new": "order:", "top?type=post&limit=101": "limit:", "top?type=post&counter=x": "counter:",
			"top?type=post&offset=-1": "offset:", "top?type=post&offset=1001": "offset:", "top?type=post&owner_id=x": "owner_id:",
			"top?type=post&topic=": "topic:", "top?type=post&topic=%00": "topic:", "top?type=post&window=30d&order=trending": "order:",
			"history?type=post": "item_id:", "history?type=post&item_id=1&days=0": "days:", "history?type=post&item_id=1&days=366": "days:",
			"followed_likers?user_id=1&type=post&item_ids=1" + strings.Repeat(",1", 50): "1 to 50",
		},
	} {
		for path, want := range cases {
			a := f.do(f.request("GET", "/v1/"+path, "", f.token(backend, auth.Service)))
			require.Equal(t, 4, a.status/100, path)
			require.Contains(t, a.raw, want)
		}
	}
}

func TestALongPollEndsBeforeTheTimeoutAndForAMigration(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		draining := false
		f := newFixture(t, func(c *Config) { c.Draining = func() bool { return draining } })
		took := func(query string) time.Duration {
			began := time.Now()
			require.Equal(t, 200, f.do(f.request("GET", "/v1/changes?"+query, "", f.token(backend, auth.Service))).status)
			return time.Since(began)
		}
		require.Zero(t, took("wait=2"))
		require.Equal(t, 2*time.Second, took("cursor=end&wait=2s"))
		require.Equal(t, 4*time.Second, took("cursor=end&wait=60"))
		draining = true
		require.Zero(t, took("cursor=end&wait=60"))
	})
}

func TestLongPollsDoNotMakeWritesGiveWay(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		f := newFixture(t)
		var polls sync.WaitGroup
		for range 200 {
			polls.Go(func() { f.do(f.request("GET", "/v1/changes?cursor=end&wait=4", "", f.token(backend, auth.Service))) })
			time.Sleep(5 * time.Millisecond)
		}
		require.False(t, f.api.cfg.Reads.PileUp())
		require.Equal(t, 200, f.do(f.request("POST", "/v1/like", goodLike, f.token(1, auth.User))).status)
		polls.Wait()
	})
}

func TestTop_KeepsOwnersPrivate(t *testing.T) {
	f := newFixture(t)
	for token, want := range map[string]int{"": 403, f.token(8, auth.User): 403, f.token(7, auth.User): 200, f.token(1, auth.Service): 200} {
		require.Equal(t, want, f.do(f.request("GET", "/v1/top?type=post&owner_id=7", "", token)).status)
		require.Equal(t, 200, f.do(f.request("GET", "/v1/top?type=post", "", token)).status)
	}
}
