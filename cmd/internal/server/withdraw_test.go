package server

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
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
			keys, err := backend.s.assembly().Codec.Keys(t.Context(), []ids.Name{{Kind: ids.Items, Text: "unregistered"}}, ids.Fresh)
			require.NoError(t, err)
			require.Equal(t, []int64{0}, keys)
		})
	}
}

func TestWritesFollowMerges(t *testing.T) {
	for _, setup := range []string{"1", "postgres"} {
		t.Run(setup, func(t *testing.T) {
			t.Parallel()
			w := writers{caller{t, serveText(t, setup, nil)[0], "backend"}}
			ctx, assembly := t.Context(), w.s.assembly()
			w.load("ann,old,likes,2024-01-01", "bob,new,likes,2024-01-01", "guest,a,likes,2024-01-01")
			t.Run("an unlike", func(t *testing.T) {
				ann := w.as("ann")
				_, err := assembly.ItemMerges().Records.Recorder.PutItemMerge(ctx, w.item("old"), w.item("new"), false)
				require.NoError(t, err)
				w.write("DELETE", "/v1/items", post("old"))
				during := w.as("eve").call("DELETE", "/v1/like", post("old"))
				w.mergeItems("old", "new")
				require.Len(t, w.reactions("ann", "new"), 1)
				// A server that has just started may find the record above, and run the merge once more.
				ann.until(`200 {"status":"unliked","user_liked":false}`, "DELETE", "/v1/like", post("old"))
				require.Empty(t, w.reactions("ann", "new"))
				require.Contains(t, during, "503 ")
			})
			t.Run("a restored item", func(t *testing.T) {
				del := func(item string) { w.write("DELETE", "/v1/items", post(item)) }
				batch := func(item string) { w.write("POST", "/v1/items:batch", `{"ops":[`+post(item, `"state":"deleted"`)+`]}`) }
				for i, remove := range []func(string){del, del, batch} {
					from, into, third, ann := fmt.Sprint("from", i), fmt.Sprint("into", i), fmt.Sprint("third", i), w.as("ann")
					w.load("ann,"+into+",likes,2024-01-01", "ann,"+third+",likes,2024-01-01")
					w.write("POST", "/v1/view", post(from))
					w.mergeItems(from, into)
					if i > 0 { // as an earlier release restored it
						_, _, err := assembly.Tier.Catalog.PutItem(ctx, store.ItemChange{Item: w.item(from), State: visibility.Live})
						require.NoError(t, err)
					} else {
						w.write("PUT", "/v1/items", post(from, `"state":"live"`))
					}
					ann.until(`"status":"liked"`, "POST", "/v1/like", post(from))
					remove(from)
					ann.write("DELETE", "/v1/like", post(from))
					require.Len(t, w.reactions("ann", into), 1)
					require.Empty(t, w.reactions("ann", from))
					w.mergeItems(from, third) // the view counts once
					w.until(`"views":1`, "GET", "/v1/count?item_type=post&counter_types=views&item_id="+third, "")
					w.until(`"views":0`, "GET", "/v1/count?item_type=post&counter_types=views&item_id="+into, "")
				}
			})
			t.Run("the rows of a merged user", func(t *testing.T) {
				w.as("guest").write("DELETE", "/v1/like", post("a"))
				w.mergeUsers("guest", "ann")
				w.mergeUsers("ann", "bob")
				w.load("guest,a,likes,2024-01-01", "guest,b,likes,2024-01-01")
				require.Empty(t, w.reactions("bob", "a"))
				require.Len(t, w.reactions("bob", "b"), 1)
				const blocks = `{"ops":[{"blocker_id":"guest","blocked_id":"eve"},{"blocker_id":"guest","blocked_id":"bob"}]}`
				require.Contains(t, w.call("POST", "/v1/blocks:batch", blocks), `"erased":[1]`)
				w.write("POST", "/v1/items:batch", `{"ops":[`+post("c", `"owner_id":"guest"`)+`]}`)
				w.as("eve").until("404 ", "POST", "/v1/like", post("c"))
				require.Contains(t, w.as("guest").call("POST", "/v1/like", post("c")), "403 ")

				eraseUser(t, assembly.Tier.Erasures, w.userID("bob"))
				require.Contains(t, w.call("POST", "/v1/blocks:batch", blocks), `"erased":[0,1]`)
			})
		})
	}
}

func TestASpooledUnlikeOfAnInvisibleItemIsOnlyAccepted(t *testing.T) {
	t.Parallel()
	// Each unlike has its own server, because a failed write changes what the server does with the next.
	for item, likesLeft := range map[string]string{"hidden": `"likes":0`, "unknown": `"likes":1`} {
		backend := withHiddenItem(t, "2")
		db := openSQL(t, backend.s)
		db.exec("begin; lock table edges in exclusive mode")
		answer := backend.as("ann").call("DELETE", "/v1/like", post(item))
		db.exec("rollback")

		require.Equal(t, `202 {"status":"accepted","user_liked":false}`, strings.TrimSpace(answer), item)
		backend.until(likesLeft, "GET", "/v1/count?item_type=post&item_id=hidden", "")
	}
}

func TestAnUnlikeInAnOutageHidesItsItem(t *testing.T) {
	t.Parallel()
	db := containers.SharedPostgres(t)
	proxy := containers.NewProxy(t, db.Addr())
	dsn := strings.Replace(db.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp), db.Addr(), proxy.Addr(), 1)
	backend := withHiddenItemIn(t, "2", dsn)
	ann := backend.as("ann")

	proxy.Down(t)
	defer proxy.Up(t)
	backend.until(`"postgres":{"ok":false`, "GET", "/readyz", "")

	hidden := ann.call("DELETE", "/v1/like", post("hidden"))
	unknown := ann.call("DELETE", "/v1/like", post("unknown"))
	requestID := regexp.MustCompile(`"request_id":"[^"]*"`)
	require.Equal(t, requestID.ReplaceAllString(hidden, ""), requestID.ReplaceAllString(unknown, ""))
}

func TestAnUnlikeThatFailsHidesItsItem(t *testing.T) {
	t.Parallel()
	backend := withHiddenItem(t, "1")
	db := openSQL(t, backend.s)
	db.exec("begin; lock table edges in exclusive mode")
	defer db.exec("rollback")
	for _, item := range []string{"unknown", "hidden"} {
		require.Regexp(t, "^503 ", backend.as("ann").call("DELETE", "/v1/like", post(item)), item)
	}
}

func TestTheItemForUnknownUnlikesCannotBeLiked(t *testing.T) {
	t.Parallel()
	backend := caller{t, serveText(t, "1", nil)[0], "backend"}
	reserved := post("likectl-unknown-item-6f1c0b52")

	require.Regexp(t, "^400 .*is reserved", backend.call("PUT", "/v1/items", reserved))
	require.Regexp(t, "^400 .*is reserved", backend.as("ann").call("POST", "/v1/like", reserved))
}

// withHiddenItem serves a tier on Postgres. Ann likes the item "hidden", which she can no longer see.
func withHiddenItem(t *testing.T, tier string) caller {
	t.Helper()
	return withHiddenItemIn(t, tier, containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp))
}

func withHiddenItemIn(t *testing.T, tier, dsn string) caller {
	t.Helper()
	settings := map[string]any{"postgres.dsn": dsn, "postgres.statement_timeout": "2s", "items.registered": true}
	backend := caller{t, serveText(t, tier, settings)[0], "backend"}
	backend.write("PUT", "/v1/items", post("hidden"))
	backend.as("ann").write("POST", "/v1/like", post("hidden"))
	backend.until(`"likes":1`, "GET", "/v1/count?item_type=post&item_id=hidden", "")
	backend.write("PUT", "/v1/items", post("hidden", `"visibility":"private"`))
	return backend
}

func TestAnUnlikeWhoseReadTimesOutHidesItsItem(t *testing.T) {
	t.Parallel()
	backend := withHiddenItem(t, "3")
	ann := backend.as("ann")

	db := openSQL(t, backend.s)
	db.exec("begin; lock table edges")
	hidden := ann.call("DELETE", "/v1/like", post("hidden"))
	unknown := ann.call("DELETE", "/v1/like", post("unknown"))
	db.exec("rollback")
	require.Equal(t, `200 {"status":"unliked","user_liked":false}`, strings.TrimSpace(hidden))
	require.Equal(t, hidden, unknown)
	backend.until(`"likes":0`, "GET", "/v1/count?item_type=post&item_id=hidden", "")
}
