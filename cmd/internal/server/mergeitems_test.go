package server

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/longtest"
)

func TestMergesKeepTheRules(t *testing.T) {
	for _, setup := range longtest.Pick([]string{"5", "postgres"}, setups) {
		t.Run(setup, func(t *testing.T) {
			servers := serveText(t, setup, map[string]any{"http.request_timeout": "3s", "http.max_wait": "2s", "http.min_version_wait": "2s", "counters": map[string]any{
				"up": map[string]any{"id": 10, "kind": "set", "group": "vote"}, "down": map[string]any{"id": 11, "kind": "set", "group": "vote"},
			}})
			ctx, assembly := t.Context(), servers[0].assembly()
			home, far := caller{t, servers[0], "backend"}, caller{t, servers[len(servers)-1], ""}
			item := func(id string) likes.Item { return likes.Item{Type: 1, ID: likes.ItemID(home.key(ids.Items, id))} }
			user := func(id string) likes.UserID { return likes.UserID(home.key(ids.Users, id)) }
			counts := func(id, want string) {
				for _, c := range []caller{home, far} {
					c.until(want, "GET", "/v1/count?item_type=post&counter_types=views,up,down&item_id="+id, "")
				}
			}
			far.as("ann").write("POST", "/v1/like", post("b", `"counter":"down"`))
			far.as("ann").write("POST", "/v1/like", post("a", `"counter":"up"`))
			far.as("guest").write("POST", "/v1/like", post("a", `"counter":"down"`))
			far.write("POST", "/v1/view", post("a", `"event_id":"`+likes.NewEventID(time.Now()).String()+`"`))
			far.write("POST", "/v1/view", post("c"))

			// An interrupted merge blocks backups until a server has finished it.
			broken, crash := assembly.ItemMerges(), errors.New("crash")
			broken.Apply = func(_ context.Context, ms []likes.Mutation) []likes.Result {
				return slices.Repeat([]likes.Result{{Err: crash}}, len(ms))
			}
			_, err := broken.Merge(ctx, itemmerge.Request{From: item("a"), Into: item("b")})
			require.ErrorIs(t, err, crash)
			require.ErrorContains(t, assembly.Backups().Source(ctx, true).Write(ctx, io.Discard), "merge-items")
			stored, err := broken.Records.Recorder.PutItemMerge(ctx, item("a"), item("c"), false)
			require.NoError(t, err)
			require.False(t, stored, "a concurrent merge into another item")
			assembly.ResumeItemMerges(ctx)
			require.NoError(t, assembly.Backups().Source(ctx, true).Write(ctx, io.Discard))
			counts("b", `{"views":1,"up":1,"down":1}`)

			// Earlier versions kept no record, and their merges still count once.
			require.NoError(t, broken.Records.Recorder.DeleteItemMerge(ctx, item("a")))
			_, err = assembly.MergeItems(ctx, itemmerge.Request{From: item("a"), Into: item("c")})
			require.ErrorContains(t, err, "already merged")

			work, err := erase.New(assembly.Tier.Erasures, erase.Config{Users: []likes.UserID{user("guest")}, Into: user("ann"), PerSecond: 1000},
				func(likes.UserID, store.Erasure) error { return nil })
			require.NoError(t, err)
			_, err = work.Run(ctx)
			require.NoError(t, err)
			counts("b", `{"views":1,"up":0,"down":1}`)
			far.as("guest").until(`"error":"erased"`, "POST", "/v1/share", post("b"))
		})
	}
}
