package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCatalogBatches(t *testing.T) {
	for _, setup := range []string{"1", "2", "3", "4", "5"} {
		t.Run(setup, func(t *testing.T) {
			servers := serveText(t, setup, nil)
			backend := caller{t, servers[0], "backend"}
			post := func(table, ops string) string {
				return backend.call("POST", "/v1/"+table+":batch", `{"ops":[`+ops+`]}`)
			}
			sees := func(status, user, item string) {
				t.Helper()
				path := "/v1/count?item_type=post&item_id=" + item
				require.Contains(t, backend.as(user).call("GET", path, ""), status+" {", "%s and %s", user, item)
				caller{t, servers[len(servers)-1], user}.until(status+" {", "GET", path, "")
			}
			sees("200", "bob", "a")
			require.Contains(t, post("items", `{"item_type":"post","item_id":"a","owner_id":"ann","visibility":"followers"},
				{"item_type":"post","item_id":"b","owner_id":"ann"}`), `200 {"changed":2,"erased":[]}`)
			sees("404", "bob", "a")
			require.Contains(t, post("follows", `{"follower_id":"bob","followee_id":"ann"},{"follower_id":"cat","followee_id":"ann"},
				{"follower_id":"cat","followee_id":"ann","action":"unfollow"},{"follower_id":"x","followee_id":"y","action":"unfollow"}`), `"changed":1,`)
			sees("200", "bob", "a")
			sees("404", "cat", "a")

			const blocks = `{"blocker_id":"ann","blocked_id":"bob"},{"item_type":"post","item_id":"b","blocked_id":"cat"}`
			require.Regexp(t, `^400 .*ops\[2\]: both users are the same`, post("blocks", blocks+`,{"blocker_id":"x","blocked_id":"x"}`))
			require.Regexp(t, `^400 .*ops\[2\].item_type: missing`, post("blocks", blocks+`,{"item_id":"a","blocked_id":"x"}`))
			sees("200", "cat", "b")
			require.Contains(t, post("blocks", blocks), `"changed":2,`)
			sees("404", "bob", "a")
			sees("404", "cat", "b")
			if backend.s = servers[len(servers)-1]; len(servers) > 1 {
				require.Contains(t, post("blocks", `{"blocker_id":"ann","blocked_id":"dan"}`), `200 {"changed":1,`)
				caller{t, servers[0], "dan"}.until("404 {", "GET", "/v1/count?item_type=post&item_id=b", "")
			}
		})
	}
}
