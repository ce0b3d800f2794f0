package server

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANewStoreNormalizesItsTextIDs(t *testing.T) {
	t.Parallel()
	const uuid = "0192F6A1-7C3E-7DEF-8123-456789ABCDEF"
	for name, c := range map[string]struct {
		tier  string
		first map[string]any
		likes int
	}{
		"by default":     {"1", nil, 2},
		"in all regions": {"5", nil, 2},
		"unless told":    {"1", map[string]any{"ids.nfc": false, "ids.lowercase_uuids": false}, 4},
	} {
		data := t.TempDir()
		// The second start has no such keys, and goes by the store.
		for start, spellings := range [][]string{{uuid, "zo\u00eb"}, {strings.ToLower(uuid), "zoe\u0308"}} {
			t.Run(fmt.Sprint(name, ", start ", start), func(t *testing.T) {
				settings := map[string]any{"data": data}
				if start == 0 {
					maps.Copy(settings, c.first)
				}
				regions := serveText(t, c.tier, settings)
				last := caller{t, regions[len(regions)-1], ""}
				for _, user := range spellings {
					last.as(user).write("POST", "/v1/like", post("a"))
				}

				require.NoError(t, settle(t.Context(), last.s.assembly()))
				if start == 1 {
					require.Contains(t, last.call("GET", "/v1/count?item_type=post&item_id=a", ""), fmt.Sprint(`"likes":`, c.likes))
				}
			})
		}
	}
}
