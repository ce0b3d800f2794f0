package server

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/longtest"
)

// caller calls a server as a user, as the "backend", or as nobody.
type caller struct {
	t    *testing.T
	s    *Server
	user string
}

func (c caller) as(user string) caller { return caller{c.t, c.s, user} }

func (c caller) send(ctx context.Context, method, path, body string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+c.s.Addr()+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if r.Close = true; c.user != "" {
		scope := auth.User
		if c.user == "backend" {
			scope = auth.Service
		}
		token, _ := c.s.tokens.MintText(c.user, scope, time.Hour)
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return http.DefaultClient.Do(r)
}

// call returns the status and the body, as in "200 {…}".
func (c caller) call(method, path, body string) string {
	response, err := c.send(c.t.Context(), method, path, body)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = response.Body.Close() }()
	text, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s", response.StatusCode, text)
}

// until repeats a request until the answer has a text, and returns that answer.
func (c caller) until(want, method, path, body string) (answer string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		answer = c.call(method, path, body)
		require.Contains(t, answer, want)
	}, time.Minute, 20*time.Millisecond)
	return answer
}

func (c caller) write(method, path, body string) {
	c.t.Helper()
	c.until("200 {", method, path, body)
}

// watch returns a function that waits for an event with a text.
func (c caller) watch(item string) func(want string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 3*time.Minute)
	c.t.Cleanup(cancel)
	response, err := c.send(ctx, "GET", "/v1/stream?item_type=post&item_ids="+url.QueryEscape(item), "")
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = response.Body.Close() })
	require.Equal(c.t, "text/event-stream", response.Header.Get("Content-Type"))
	lines := bufio.NewScanner(response.Body)
	return func(want string) {
		c.t.Helper()
		for !strings.Contains(lines.Text(), want) {
			require.True(c.t, lines.Scan(), "no event with %s", want)
		}
	}
}

func post(id string, more ...string) string {
	text, _ := json.Marshal(id)
	return `{` + strings.Join(append(more, `"item_type":"post","item_id":`+string(text)), ",") + `}`
}

func TestFeaturesAtEveryTier(t *testing.T) {
	collideHashes(t)
	for _, setup := range setups {
		t.Run(setup, func(t *testing.T) {
			if setup == "2" || setup == "3" || setup == "4" {
				longtest.Only(t, "commands")
			}
			servers := serveText(t, setup, map[string]any{"erase.api": true, "counters": map[string]any{
				"up": map[string]any{"id": 10, "kind": "set", "group": "vote"}, "down": map[string]any{"id": 11, "kind": "set", "group": "vote"},
				"plays": map[string]any{"id": 12, "kind": "tally"},
			}})
			for name, check := range map[string]func(home, far caller){
				"new names at once": checkNewNames, "counters": checkReactions, "latest": checkLatest, "live": checkLive, "erase": checkErase, "merge": checkMerge,
				"locked": checkLocked,
			} {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					check(caller{t, servers[0], "backend"}, caller{t, servers[len(servers)-1], ""})
				})
			}
		})
	}
}

func checkNewNames(home, far caller) {
	var all sync.WaitGroup
	for i := range 20 {
		for n, c := range []caller{home, far} {
			all.Go(func() { c.as(fmt.Sprint("new", n)).write("POST", "/v1/like", post(fmt.Sprint("race", i))) })
		}
	}
	all.Wait()
	for i := range 20 {
		for _, c := range []caller{home, far} {
			c.until(`{"likes":2}`, "GET", fmt.Sprint("/v1/count?item_type=post&item_id=race", i), "")
		}
	}
	far.as("only a reader").until(`"post:never,written":{"likes":0}`, "GET", "/v1/counts?item_type=post&item_ids=race1,never%2Cwritten", "")
	requireNoName(home, "only a reader", "never,written")
	home.as("a/../b?").write("POST", "/v1/like", post("path"))
	home.until(`{"user_id":"a/../b?","given":{"down":0,"likes":1,`, "GET", "/v1/users/"+url.PathEscape("a/../b?")+"/totals", "")
}

func requireNoName(c caller, names ...string) {
	require.NoError(c.t, tables.Walk(c.t.Context(), c.s.assembly().Databases.Tables()[0], tables.TextIDs, func(rows []tables.Row) error {
		for _, r := range rows {
			require.NotContains(c.t, names, r.Bytes)
		}
		return nil
	}))
}

func checkReactions(home, far caller) {
	const page = "/v1/reactions?item_type=post&item_ids=song"
	far.as("ann").write("POST", "/v1/like", post("song", `"counter":"up"`))
	far.as("bob").write("POST", "/v1/like", post("song", `"counter":"up"`))
	far.as("ann").write("POST", "/v1/like", post("song", `"counter":"down"`))
	far.as("ann").write("POST", "/v1/save", post("song"))
	far.write("POST", "/v1/view", post("song", `"counter":"plays"`))
	home.as("ann").until(`"post:song":{"likes":0,"views":0,"shares":0,"saves":1,"up":1,"down":1,"plays":1}},"mine":{"post:song":["saves","down"]},"groups":{"down":"vote","up":"vote"}`, "GET", page, "")
	require.NotContains(far.t, far.until("200 {", "GET", page, ""), "mine")
	for path, counter := range map[string]string{"/v1/like": "plays", "/v1/view": "shares", "/v1/save": "up"} {
		require.Contains(far.t, far.as("ann").call("POST", path, post("song", `"counter":"`+counter+`"`)), "400 {")
	}
}

func checkLocked(home, far caller) {
	const page = "/v1/reactions?item_type=post&item_ids=closed,other&counter_types=likes,views"
	far.as("ann").write("POST", "/v1/like", post("closed"))
	far.as("bob").write("POST", "/v1/like", post("closed"))
	home.until("400 {", "PUT", "/v1/items", post("closed", `"locked":"true"`))
	home.until(`"locked":true,"changed":`, "PUT", "/v1/items", post("closed", `"locked":true`))
	home.until(`"locked":true,"changed":`, "PUT", "/v1/items", post("closed", `"owner_id":"cy"`))
	for _, c := range []caller{home.as("cy"), far.as("dee")} {
		c.until(`"locked":["post:closed"]`, "GET", page, "")
		for path, body := range map[string]string{"/v1/like": post("closed", `"counter":"up"`), "/v1/save": post("closed")} {
			require.Regexp(c.t, "^403 .*is locked", c.call("POST", path, body))
		}
		batch := `{"ops":[` + post("closed", `"action":"like","user_id":"eve"`) + "," + post("other", `"action":"like","user_id":"eve"`) + "]}"
		require.Regexp(c.t, `^200 .*"error":"refused".*"status":"`, c.as("backend").call("POST", "/v1/likes:batch", batch))
	}
	far.as("bob").write("DELETE", "/v1/like", post("closed"))
	far.write("POST", "/v1/view", post("closed"))
	far.until(`"post:closed":{"likes":1,"views":1}`, "GET", page, "")
	far.as("dee").until(`"user_id":"ann"`, "GET", "/v1/likers?item_type=post&item_id=closed", "")

	home.write("PUT", "/v1/items", post("closed", `"visibility":"private"`))
	require.NotContains(far.t, far.until("not_found", "GET", page, ""), "locked")
	require.Contains(far.t, far.as("dee").call("POST", "/v1/like", post("closed")), "404 {")
	home.write("POST", "/v1/items:batch", `{"ops":[`+post("closed", `"locked":false,"visibility":"public"`)+"]}")
	far.as("dee").write("POST", "/v1/like", post("closed"))
}

func checkLatest(home, far caller) {
	for _, n := range strings.Split("c a e b d", " ") {
		far.as("fan "+n).write("POST", "/v1/like", post("hit"))
		far.as("collector").write("POST", "/v1/like", post("record "+n))
	}
	for _, method := range []string{"DELETE", "POST"} { // a new like after an unlike is the latest
		far.as("fan a").write(method, "/v1/like", post("hit"))
	}
	far.as("fan e").write("DELETE", "/v1/like", post("hit"))
	home.write("PUT", "/v1/blocks", `{"blocker_id":"fan b","blocked_id":"collector"}`)
	for path, want := range map[string]string{
		"/v1/likers?item_type=post&item_id=hit&": "fan a,fan d,fan c,", "/v1/me/likes?": "record d,record b,record e,record a,record c,",
	} {
		require.EventuallyWithT(far.t, func(t *assert.CollectT) {
			got := ""
			for cursor, more := "", true; more; more = cursor != "" {
				var page struct {
					Likers, Likes []map[string]string
					Next          string `json:"next_cursor"`
				}
				answer := home.as("collector").call("GET", path+"order=latest&limit=2&cursor="+cursor, "")
				require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(answer, "200")), &page), answer)
				for _, m := range append(page.Likers, page.Likes...) {
					got += cmp.Or(m["user_id"], m["item_id"]) + ","
				}
				cursor = page.Next
			}
			require.Equal(t, want, got)
		}, time.Minute, 20*time.Millisecond)
	}

	const feed = "/v1/reactions?item_type=post&item_ids=hit,unheard&likers=3"
	home.as("collector").until(`"likers":{"post:hit":["fan a","fan d","fan c"],"post:unheard":[]}`, "GET", feed, "")
	home.as("stranger").until(`"likers":{"post:hit":["fan a","fan d","fan b"],`, "GET", feed, "")
	home.until(`"receipt"`, "DELETE", "/v1/users/fan%20d", "")
	require.NotContains(home.t, home.as("stranger").until(`"likers":{"post:hit":["fan a","fan b","fan c"],`, "GET", feed, ""), "fan d")
}

func checkLive(home, far caller) {
	const item, gone = "live, <now>", `"errors":{"post:live, <now>":{"error":"not_found"`
	nobody, owner, fan := far.watch(item), far.as("owner").watch(item), far.as("fan").watch(item)
	nobody(`{"counts":{"post:live, <now>":{"likes":0}}`)
	home.as("liker").write("POST", "/v1/like", post(item))
	nobody(`{"likes":1}`)
	home.write("PUT", "/v1/items", post(item, `"owner_id":"owner","counts":"hidden"`))
	nobody(`{"hidden":true}`)
	fan(`{"hidden":true}`)
	home.as("fan").write("POST", "/v1/like", post(item))
	owner(`{"likes":2}`)
	home.write("PUT", "/v1/follows", `{"follower_id":"fan","followee_id":"owner"}`)
	home.write("PUT", "/v1/items", post(item, `"visibility":"followers","counts":"shown"`))
	nobody(gone)
	fan(`{"likes":2}`)
	home.write("PUT", "/v1/blocks", `{"blocker_id":"owner","blocked_id":"fan"}`)
	fan(gone)
}

func (c caller) key(kind ids.Kind, text string) int64 {
	keys, err := c.s.assembly().Codec.Parse(c.t.Context(), kind, ids.Fresh, text)
	require.NoError(c.t, err)
	return keys[0]
}

func checkErase(home, far caller) {
	const user, page = "leaver@example.com", "/v1/counts?item_type=post&item_ids=left&counter_types=likes,up"
	far.as(user).write("POST", "/v1/like", post("left"))
	far.as(user).write("POST", "/v1/like", post("left", `"counter":"up"`))
	home.until(`{"likes":1,"up":1}`, "GET", page, "")
	account := "/v1/users/" + url.PathEscape(user)
	require.Contains(home.t, home.as(user).call("DELETE", account, ""), "403 ")
	far.as("backend").until(`"status":"eras`, "DELETE", account, "")
	home.until(`{"likes":0,"up":0}`, "GET", page, "") // one request is enough
	receipt := home.until(`200 {"status":"erased"`, "DELETE", account, "")
	home.until(receipt, "DELETE", account, "") // which must not store the name again
	for _, c := range []caller{home, far} {
		c.until(`{"likes":0,"up":0}`, "GET", page, "")
		c.as(user).until(`"error":"erased"`, "POST", "/v1/like", post("left"))
		requireNoName(c, user)
	}
}

func checkMerge(home, far caller) {
	for item, users := range map[string][]string{"copy": {"x", "y"}, "original": {"y", "z"}} {
		for _, user := range users {
			far.as(user).write("POST", "/v1/like", post(item))
			far.write("POST", "/v1/view", post(item))
		}
		home.until(`{"likes":2,"views":2}`, "GET", "/v1/count?item_type=post&counter_types=likes,views&item_id="+item, "")
	}
	item := func(id string) likes.Item { return likes.Item{Type: 1, ID: likes.ItemID(home.key(ids.Items, id))} }
	moved, err := home.s.assembly().MergeItems(home.t.Context(), itemmerge.Request{From: item("copy"), Into: item("original")})
	require.NoError(home.t, err)
	require.Equal(home.t, []itemmerge.Moved{{Counter: "likes", Added: 1, Both: 1}, {Counter: "views", Added: 2}}, moved[:2])
	for _, c := range []caller{home, far} {
		c.until(`{"likes":3,"views":4}`, "GET", "/v1/count?item_type=post&counter_types=likes,views&item_id=original", "")
		c.until("404 {", "GET", "/v1/count?item_type=post&item_id=copy", "")
	}
}
