package transfer

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
)

func TestUndatedLikesAreListedLast(t *testing.T) {
	file, data := write(t, "likectl.yaml", "tier: 1"), t.TempDir()
	imported(t, data, "user_id,item_id,liked_at\n1,1,\n2,1,2015-01-01\n3,1,2023-01-01\n4,1,\n5,1,2020-01-01\n", "--item-type", "post")
	_, call := serve(t, file, data)
	for limit := 1; limit <= 5; limit++ {
		var page struct {
			Likers []struct {
				User string `json:"user_id"`
			}
			Next string `json:"next_cursor"`
		}
		users := ""
		for more := true; more; more = page.Next != "" {
			answer := call("GET", fmt.Sprintf("/v1/likers?item_type=post&item_id=1&order=latest&limit=%d&cursor=%s", limit, page.Next), "")
			require.Contains(t, answer, "likers")
			require.NoError(t, json.Unmarshal([]byte(answer), &page))
			for _, liker := range page.Likers {
				users += liker.User
			}
		}
		require.Equal(t, "35241", users, "limit %d", limit)
	}
}

const (
	votes = textIDs + `counters:
  upvote: {id: 12, kind: set, group: vote, weight: 1}
  downvote: {id: 13, kind: set, group: vote, weight: -1}
`
	countsOfX = "/v1/count?item_type=post&item_id=x&counter_types="
)

func react(user, counter string) string {
	return `{"item_type":"post","item_id":"x","user_id":"` + user + `","counter":"` + counter + `"}`
}

// refusal returns the message of an import that must exit with code 2.
func refusal(t *testing.T, data, settings, text string) string {
	t.Helper()
	_, _, code, err := executeImport(t.Context(), nil, write(t, "input", text), "--item-type", "post", "--create", "--data", data, "-c", write(t, "likectl.yaml", settings))
	require.Equal(t, cli.Usage, code, err)
	return err.Error()
}

func TestVotesAreRenamedAndScored(t *testing.T) {
	data := t.TempDir()
	imported(t, data, "user_id,item_id,vote\nu1,x,1\nu2,x,-1\nu3,x,-1\n", "-c", write(t, "likectl.yaml", votes),
		"--item-type", "post", "--columns", "counter=vote", "--map", "counter:1=upvote,-1=downvote")
	renamed := strings.Replace(votes, "upvote", `"+1"`, 1)
	require.Contains(t, refusal(t, data, renamed, "user_id,item_id\n"), `add renamed_from: "upvote"`)
	imported(t, data, "user_id,item_id\n", "--item-type", "post", "-c", write(t, "likectl.yaml", strings.Replace(renamed, "id: 12", "id: 12, renamed_from: upvote", 1)))

	_, call := serve(t, write(t, "likectl.yaml", renamed), data)
	const scored = `{"+1":1,"downvote":2,"vote":-1}`
	require.Contains(t, call("GET", countsOfX+"vote", ""), scored)
	require.Contains(t, call("POST", "/v1/reactions", `{"items":[{"item_type":"post","item_id":"x"}],"counter_types":["vote"]}`), scored)
	require.Contains(t, call("GET", "/v1/stream?item_type=post&item_ids=x&counter_types=vote", ""), scored)
	require.Contains(t, call("GET", countsOfX+"+1", ""), `{"+1":1}`)
}

func TestNamesOfReactions(t *testing.T) {
	file, data := write(t, "likectl.yaml", textIDs+`counters:
  likes: {id: 1, kind: set, group: mood}
  thumbsDown: {id: 21, kind: set, group: mood}
  "\u2764\ufe0f": {id: 22, kind: set}
  👍: {id: 23, kind: set}
  like: {id: 24, kind: set}
`), t.TempDir()
	imported(t, data, "user_id,item_id,counter\nu1,x,likes\nu1,x,👍\nu3,x,like\n", "-c", file, "--item-type", "post")
	_, call := serve(t, file, data)
	require.Contains(t, call("GET", countsOfX+"likes,like", ""), `{"likes":1,"like":1}`)
	require.Contains(t, call("POST", "/v1/like", react("u2", `\ud83d\udc4d`)), `"count":2`)
	require.Contains(t, call("POST", "/v1/like", react("u2", "\u2764")), `"count":1`)
	require.Contains(t, call("POST", "/v1/like", react("u1", "thumbsDown")), `"count":1`)
	require.Contains(t, call("GET", "/v1/reactions?item_type=post&item_ids=x&user_id=u1", ""), `"post:x":["thumbsdown","👍"]`)
	require.Contains(t, call("POST", "/v1/like", react("u1", "likes")), `"count":1`)
	require.Contains(t, call("GET", countsOfX+"thumbsDown", ""), `{"thumbsdown":0}`)
}

func TestWrongCountersAreRefused(t *testing.T) {
	for counters, want := range map[string]string{
		`likes: {group: mood}`:                                      "write {id: 1, kind: set, group: NAME}",
		`heart: {id: 1, kind: set}`:                                 "want 5 to 63",
		`'a"b': {id: 9, kind: set}`:                                 "want a name",
		`up: {id: 9, kind: set, weight: 1}`:                         "a weight needs a group",
		`up: {id: 9, kind: set, group: up, weight: 1}`:              "that no counter has",
		`up: {id: 9, kind: set, score: all}`:                        "only a set with a weight",
		`up: {id: 9, kind: set, group: all, score: all, weight: 1}`: "no counter or group has",
		`old: {id: 9, kind: tally, adds_to: views}`:                 "only a tally can add to",
	} {
		require.Contains(t, refusal(t, t.TempDir(), "counters: {"+counters+"}", ""), want)
	}
}

func TestTheAdviceForTotalsFitsTheirCounter(t *testing.T) {
	const totals, counter = "item_id,counter,count\nx,saves,40\n", "old_saves: {id: 63, kind: tally, adds_to: saves}"
	file, data := write(t, "likectl.yaml", textIDs+"counters: {"+counter+"}"), t.TempDir()
	require.Contains(t, refusal(t, data, textIDs, totals), counter+" and add --map counter:saves=old_saves")

	imported(t, data, totals, "-c", file, "--item-type", "post", "--map", "counter:saves=old_saves")
	_, call := serve(t, file, data)
	require.Contains(t, call("POST", "/v1/like", react("u1", "saves")), `"count":41`)
}

func TestStartingTotalsOfLikes(t *testing.T) {
	const totals, counter = "item_id,counter,count\nx,likes,40\n", "old_likes: {id: 63, kind: tally, adds_to: likes}"
	file, data := write(t, "likectl.yaml", textIDs+"counters: {"+counter+"}"), t.TempDir()
	require.Contains(t, refusal(t, data, textIDs, totals), counter+" and add --map counter:likes=old_likes")
	imported(t, data, totals, "-c", file, "--item-type", "post", "--map", "counter:likes=old_likes")
	_, call := serve(t, file, data)
	require.Contains(t, call("POST", "/v1/like", react("u1", "likes")), `"count":41`)
	require.Contains(t, call("POST", "/v1/view", react("u1", "old_likes")), `"status":400`)
	require.Contains(t, call("GET", countsOfX+"likes,saves", ""), `{"likes":41,"saves":0}`)
	require.Contains(t, call("GET", "/v1/stream?item_type=post&item_ids=x", ""), `{"likes":41}`)
	call("PUT", "/v1/items", `{"item_type":"post","item_id":"x","owner_id":"u2"}`)
	require.Contains(t, call("GET", "/v1/users/u2/totals", ""), `"received":{"likes":41,`)
}

func TestNormalizedIDs(t *testing.T) {
	const normalized = "embedded: true\nids: {users: text, items: text, nfc: true, lowercase_uuids: true}"
	const apart = "embedded: true\nids: {users: text, items: text, nfc: false, lowercase_uuids: false}"
	const user, composed, decomposed = "5d1c7e88-0a4b-4c2d-8e6f-7a9b0c1d2e3f", "\u00fc", "u\u0308"
	rows := fmt.Sprintf("user_id,item_id\n%s,%s\n%s,%[2]s\nAnn,%[4]s\nann,%[4]s\n", strings.ToUpper(user), decomposed, user, composed)
	file, exact, data := write(t, "likectl.yaml", normalized), t.TempDir(), t.TempDir()
	r, _ := imported(t, exact, rows, "-c", write(t, "likectl.yaml", apart), "--item-type", "post")
	require.EqualValues(t, 4, r.Changed)
	require.Contains(t, refusal(t, exact, normalized, rows), "would make unreachable")
	r, _ = imported(t, data, rows, "-c", write(t, "likectl.yaml", textIDs), "--item-type", "post")
	require.EqualValues(t, 3, r.Changed, "a new store has the normal form")
	require.Contains(t, refusal(t, data, strings.Replace(normalized, "nfc: true", "nfc: false", 1), rows), "set ids.nfc to true")
	r, _ = imported(t, data, rows, "-c", write(t, "likectl.yaml", textIDs), "--item-type", "post")
	require.Zero(t, r.Changed, "a file without the keys takes them from the store")

	_, call := serve(t, file, data)
	page := call("GET", "/v1/reactions?item_type=post&counter_types=likes&item_ids=%C3%BC,u%CC%88&user_id="+strings.ToUpper(user), "")
	for _, item := range []string{composed, decomposed} {
		require.Contains(t, page, `"post:`+item+`":{"likes":3}`)
		require.Contains(t, page, `"post:`+item+`":["likes"]`)
	}
}

func TestAnIDThatIsTooLongFailsAlone(t *testing.T) {
	_, call := serve(t, write(t, "likectl.yaml", textIDs), t.TempDir())
	long := strings.Repeat("y", 600)
	answers := []string{call("POST", "/v1/reactions", `{"items":[{"item_type":"post","item_id":"x"},{"item_type":"post","item_id":"`+long+`"}]}`)}
	for _, route := range []string{"counts", "has_liked", "stream"} {
		answers = append(answers, call("GET", "/v1/"+route+"?item_type=post&user_id=u1&item_ids=x,"+long, ""))
	}
	for _, answer := range answers {
		require.Regexp(t, `x":(false|\{"likes":0).*"errors":\{"(post:)?y+":.*600 bytes`, answer)
	}
	require.Contains(t, call("POST", "/v1/like", `{"item_type":"post","user_id":"u1","item_id":"`+long+`"}`), `"status":400`)
}
