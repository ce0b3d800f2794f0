package server

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSavesAndVotesAreListedOnlyIfTheFileOpensThem(t *testing.T) {
	t.Parallel()
	backend := caller{t, serveText(t, "1", map[string]any{"likers.everyone": []string{"up"}, "counters": map[string]any{
		"up":    map[string]any{"id": 10, "kind": "set", "group": "vote"},
		"down":  map[string]any{"id": 11, "kind": "set", "group": "vote"},
		"boo":   map[string]any{"id": 12, "kind": "set", "score": "mood", "weight": -1},
		"heart": map[string]any{"id": 13, "kind": "set", "score": "mood", "weight": 1},
	}})[0], "backend"}
	backend.write("PUT", "/v1/follows", `{"follower_id":"bob","followee_id":"ann"}`)

	for counter, open := range map[string]bool{"likes": true, "heart": true, "up": true, "saves": false, "down": false, "boo": false} {
		backend.as("ann").write("POST", "/v1/like", post(counter, fmt.Sprintf(`"counter":%q`, counter)))
		query := "?item_type=post&counter=" + counter
		likers, followed := "/v1/likers"+query+"&item_id="+counter, "/v1/followed_likers"+query+"&item_ids="+counter
		backend.until(`"ann"`, "GET", likers, "")

		for _, path := range []string{likers, likers + "&order=latest", followed} {
			for _, response := range []string{backend.as("bob").call("GET", path, ""), backend.call("GET", path+"&user_id=bob", "")} {
				require.Contains(t, response, "200 {", path)
				require.Equal(t, open, strings.Contains(response, `"ann"`), "%s: %s", path, response)
			}
		}
	}
}

func TestAnOwnersListIsPrivateUnlessTheFileOpensIt(t *testing.T) {
	t.Parallel()
	const list = "/v1/top?item_type=post&owner_id=ann"
	visitor := caller{t, serveText(t, "1", map[string]any{"top.enabled": true})[0], ""}
	require.Contains(t, visitor.call("GET", list, ""), "403 {")

	visitor.s = serveText(t, "1", map[string]any{"top.enabled": true, "top.private_owners": false})[0]
	visitor.until("200 {", "GET", list, "")
}

func TestVisitorsBehindALocalProxyHaveTheirOwnLimits(t *testing.T) {
	t.Parallel()
	secondVisitor := func(settings map[string]any) (status int) {
		settings["limits.enabled"] = true
		settings["limits.view"] = `[{"limit":1,"window":"1h"}]`
		url := "http://" + serveText(t, "1", settings)[0].Addr() + "/v1/view"
		for _, address := range []string{"203.0.113.1", "203.0.113.2"} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(post("a")))
			require.NoError(t, err)
			r.Close = true
			r.Header.Set("X-Forwarded-For", address+", 10.1.2.3")
			response, err := http.DefaultClient.Do(r)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			status = response.StatusCode
		}
		return status
	}

	require.Equal(t, http.StatusOK, secondVisitor(map[string]any{}))
	require.Equal(t, http.StatusTooManyRequests, secondVisitor(map[string]any{"limits.trusted_proxies": "127.0.0.1"}))
	require.Equal(t, http.StatusTooManyRequests, secondVisitor(map[string]any{"limits.trusted_proxies": "[]"}))
}
