package app

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
)

func TestLikesOfInvisibleItemsCanBeWithdrawn(t *testing.T) {
	for _, setup := range []string{"1", "4"} {
		t.Run(setup, func(t *testing.T) {
			backend := caller{t, serveText(t, setup, map[string]any{"items.registered": true})[0], "backend"}
			ann, bob := backend.as("ann"), backend.as("bob")
			items := []string{"private", "deleted", "blocked", "unfollowed"}
			const follow, unliked = `{"follower_id":"ann","followee_id":"owner"}`, `{"status":"unliked","user_liked":false}`
			backend.write("PUT", "/v1/follows", follow)
			for _, item := range items {
				backend.write("PUT", "/v1/items", post(item, `"owner_id":"owner"`))
				ann.write("POST", "/v1/like", post(item))
				ann.write("POST", "/v1/save", post(item))
				bob.write("POST", "/v1/like", post(item))
				backend.until(`{"likes":2,"saves":1}`, "GET", "/v1/count?counter_types=likes,saves&item_type=post&item_id="+item, "")
			}
			backend.write("PUT", "/v1/items", post("private", `"visibility":"private"`))
			backend.write("DELETE", "/v1/items", post("deleted"))
			backend.write("PUT", "/v1/blocks", post("blocked", `"blocked_id":"ann"`))
			backend.write("PUT", "/v1/items", post("unfollowed", `"visibility":"followers"`))
			backend.write("DELETE", "/v1/follows", follow)

			for _, item := range append(items, "unregistered") {
				require.Contains(t, ann.call("POST", "/v1/like", post(item)), "404 ")
				require.Equal(t, `200 {"status":"unsaved","user_saved":false}`, strings.TrimSpace(ann.call("DELETE", "/v1/save", post(item))))
				op := post(item, `"user_id":"ann"`, `"action":"unlike"`)
				require.Contains(t, backend.call("POST", "/v1/likes:batch", `{"ops":[`+op+","+op+`]}`), "["+unliked+","+unliked+"]")
				require.Equal(t, "200 "+unliked, strings.TrimSpace(ann.call("DELETE", "/v1/like", post(item))))
			}
			backend.write("PUT", "/v1/items", post("deleted", `"state":"live"`))
			for _, item := range items {
				backend.until(`{"likes":1,"saves":0}`, "GET", "/v1/count?counter_types=likes,saves&item_type=post&item_id="+item, "")
			}
			keys, err := backend.s.tier().Codec.Keys(t.Context(), []ids.Name{{Kind: ids.Items, Text: "unregistered"}}, ids.Fresh)
			require.NoError(t, err)
			require.Equal(t, []int64{0}, keys)
		})
	}
}
