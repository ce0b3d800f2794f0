package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func init() { addSteps((*walk).rankForum) }

// forum holds the posts of the last rankForum step. No other step changes them, so their lists must stay as they are.
type forum struct {
	owner, topic string
	// posts are public. Those in owned have the owner, and those in tagged the topic.
	posts, owned, tagged []string
	// These have the owner and the topic too.
	merged, private, uncounted string
}

const aDay = 24 * time.Hour

var walkWindows = map[string]time.Duration{"1h": time.Hour, "24h": aDay, "7d": 7 * aDay, "30d": 30 * aDay, "365d": 365 * aDay, "all": 9999 * aDay}

// rankForum generates over a year of reactions, with unlikes, merges and a purge.
func (w *walk) rankForum() {
	var users, posts []string
	for range 8 {
		users, posts = append(users, w.name("member")), append(posts, w.name("/post"))
	}
	f := &forum{w.name("author"), w.name("=Café & <b>"), posts[3:], posts[3:6], posts[4:7], posts[0], posts[1], posts[2]}
	lines := []string{"item_id,owner_id,topic"}
	for _, post := range posts[:6] {
		lines = append(lines, post+","+f.owner+","+f.topic)
	}
	w.importLines("items", lines...)

	lines = []string{"user_id,item_id,counter,liked_at"}
	ages, now := []time.Duration{0, 5 * time.Hour, 3 * aDay, 20 * aDay, 200 * aDay, 400 * aDay}, time.Now()
	for _, n := range w.random.Perm(192)[:130] {
		e := edge{users[n%8], posts[n/8%8], []string{"likes", w.pick("up", "up", "down"), "saves"}[n/64]}
		at := now.Add(-ages[w.random.IntN(len(ages))] - time.Duration(n)*time.Second)
		lines = append(lines, strings.Join([]string{e.user, e.item, e.counter, at.Format(time.RFC3339)}, ","))
		w.model.put(e, at.Unix())
	}
	w.importLines("likes", lines...)
	for range 10 {
		w.react("DELETE", edge{w.pick(users...), w.pick(posts...), w.pick("likes", "up", "down")})
	}
	w.must(w.beginItemMerge(f.merged, posts[4])())
	w.model.mergeItems(f.merged, posts[4])
	w.run("merge-users", "--from", users[0], "--into", users[1])
	w.model.mergeUsers(users[0], users[1])
	w.writeFile("members.txt", users[2])
	w.run("purge", "--users", "members.txt")
	w.model.erase(users[2])

	topic := fmt.Sprintf(`"topic":%q`, f.topic)
	for post, change := range map[string]string{f.private: `"visibility":"private"`, f.uncounted: `"counts":"hidden"`, posts[3]: `"topic":""`, posts[6]: topic} {
		w.until(`"changed":true`, "PUT", "/v1/items", fmt.Sprintf(`{"item_type":"post","item_id":%q,%s}`, post, change))
	}
	w.until(`"topic":"=Caf`, "PUT", "/v1/items", fmt.Sprintf(`{"item_type":"post","item_id":%q}`, posts[5]))
	exported := w.run("export", "--kind", "items")
	require.Equal(w.t, 3+len(f.tagged), strings.Count(exported, f.topic+`"`))
	w.importLines("items", exported)

	w.forum = f
	w.checkForum(slices.Collect(maps.Keys(walkWindows))...)
}

// checkForum compares the lists and the histories of all regions with the model.
func (w *walk) checkForum(windows ...string) {
	if w.forum == nil {
		return
	}
	for _, region := range w.regions() {
		w.in(region, func() {
			require.EventuallyWithT(w.t, func(t *assert.CollectT) {
				for _, counter := range []string{"likes", "vote", "loved"} {
					w.checkHistories(t, counter)
					for _, window := range windows {
						w.checkForumLists(t, counter, window)
					}
				}
			}, time.Minute, 200*time.Millisecond)
		})
	}
}

// recount returns a post's count or score in a window, in total and by date.
func (m *model) recount(post, counter, window string) (sum int64, days map[string]int64) {
	weights, days := map[string]map[string]int64{"likes": {"likes": 1}, "vote": {"up": 1, "down": -1}, "loved": {"likes": 1, "saves": 3}}[counter], map[string]int64{}
	for e := range m.touched {
		if e.item != post {
			continue
		}
		if at := time.Unix(m.since(e), 0); time.Since(at) < walkWindows[window] {
			sum += weights[e.counter]
			days[at.UTC().Format(time.DateOnly)] += weights[e.counter]
		}
	}
	maps.DeleteFunc(days, func(_ string, n int64) bool { return n == 0 })
	return sum, days
}

type listEntry struct {
	ID    string `json:"item_id"`
	Date  string
	Count int64
}

func (w *walk) listEntries(t require.TestingT, path string) []listEntry {
	var body struct{ Items, Days []listEntry }
	response := w.request(t, "GET", path, "")
	require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(response, "200 OK")), &body), response)
	return append(body.Items, body.Days...)
}

func (w *walk) checkHistories(t require.TestingT, counter string) {
	f, path := w.forum, "/v1/history?item_type=post&days=365&user_id=stranger&counter="+counter+"&item_id="
	for _, post := range f.posts {
		got := map[string]int64{}
		for _, day := range w.listEntries(t, path+post) {
			if day.Count != 0 {
				got[day.Date] = day.Count
			}
		}
		_, want := w.model.recount(post, counter, "365d")
		require.Equal(t, want, got, path+post)
	}
	require.Contains(t, w.request(t, "GET", path+f.merged, ""), "404 Not Found")
	require.Contains(t, w.request(t, "GET", path+f.private, ""), "404 Not Found")
	require.Empty(t, w.listEntries(t, path+f.uncounted))
}

func (w *walk) checkForumLists(t require.TestingT, counter, window string) {
	f := w.forum
	owner, topic, secret := "&owner_id="+f.owner, "&topic="+url.QueryEscape(f.topic), []string{f.private, f.uncounted, f.merged}
	for filter, posts := range map[string][]string{
		"": f.posts, owner: f.owned, topic: f.tagged, owner + topic: f.tagged[:2], "&owner_id=nobody": nil,
		topic + "&user_id=" + f.owner: slices.Concat(f.tagged, secret),
	} {
		path, got, want := "/v1/top?item_type=post&limit=3&counter="+counter+"&window="+window+filter, map[string]int64{}, map[string]int64{}
		var list []listEntry
		for offset := 0; len(list) == offset; offset += 3 {
			list = append(list, w.listEntries(t, fmt.Sprint(path, "&offset=", offset))...)
		}
		require.True(t, slices.IsSortedFunc(list, func(a, b listEntry) int { return int(b.Count - a.Count) }), "%s: %v", path, list)
		for _, e := range list {
			if filter != "" || slices.Contains(posts, e.ID) || slices.Contains(secret, e.ID) {
				got[e.ID] += e.Count
			}
		}
		for _, post := range posts {
			if n, _ := w.model.recount(post, counter, window); n > 0 {
				want[post] = n
			}
		}
		require.Equal(t, want, got, path)
	}
}
