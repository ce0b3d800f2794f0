package transfer

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASecondImportLiftsNoRestriction(t *testing.T) {
	const (
		read = "/v1/count?item_type=post&item_id=x&user_id=ian"
		item = `{"item_type":"post","item_id":"x","owner_id":"eva"`
	)
	for name, c := range map[string]struct {
		kind, rows string
		// visibility is the item's, and restrict the request that follows the first import.
		visibility string
		restrict   [3]string
		// try is a request that fails under the restriction.
		try [3]string
	}{
		"a follower": {
			"follows", "follower_id,followee_id\nian,eva\n", "followers",
			[3]string{"DELETE", "/v1/follows", `{"follower_id":"ian","followee_id":"eva"}`},
			[3]string{"GET", read},
		},
		"a block": {
			"blocks", "blocker_id,blocked_id,action\neva,ian,unblock\n", "public",
			[3]string{"PUT", "/v1/blocks", `{"blocker_id":"eva","blocked_id":"ian"}`},
			[3]string{"GET", read},
		},
		"a block from an item": {
			"blocks", "item_id,blocked_id,action\nx,ian,unblock\n", "public",
			[3]string{"PUT", "/v1/blocks", `{"item_type":"post","item_id":"x","blocked_id":"ian"}`},
			[3]string{"GET", read},
		},
		"a lock": {
			"items", "item_id,locked\nx,false\n", "public",
			[3]string{"PUT", "/v1/items", item + `,"locked":true}`},
			[3]string{"POST", "/v1/like", react("ian", "likes")},
		},
	} {
		t.Run(name, func(t *testing.T) {
			data := t.TempDir()
			admin, call := serve(t, write(t, "likectl.yaml", textIDs), data)
			importRows := func(flags ...string) importReport {
				out, _, _, err := executeImport(t.Context(), strings.NewReader(c.rows),
					append(flags, "-", "--kind", c.kind, "--item-type", "post", "--admin", admin, "--data", data, "--output", "json")...)
				require.NoError(t, err)
				return decode(t, out)
			}
			isRefused := func() bool { return strings.Contains(call(c.try[0], c.try[1], c.try[2]), `"error"`) }
			require.NotContains(t, call("PUT", "/v1/items", item+`,"visibility":"`+c.visibility+`"}`), `"error"`)

			require.Zero(t, importRows().NotWidened)
			require.Zero(t, importRows().NotWidened, "the rows agree with the store")
			require.False(t, isRefused())

			require.NotContains(t, call(c.restrict[0], c.restrict[1], c.restrict[2]), `"error"`)
			require.EqualValues(t, 1, importRows().NotWidened)
			require.True(t, isRefused())

			require.Zero(t, importRows("--widen").NotWidened)
			require.False(t, isRefused())
		})
	}
}
