package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/serving/hot"
)

func TestHotItemsHaveOnlyTheCountersThatUsersChose(t *testing.T) {
	for _, tier := range []string{"1", "3"} {
		s := serveText(t, tier, map[string]any{"counters": map[string]any{
			"up": map[string]any{"id": 10, "kind": "set", "group": "vote"}, "down": map[string]any{"id": 11, "kind": "set", "group": "vote"},
		}})[0]
		ann := caller{t, s, "ann"}
		ann.write("POST", "/v1/like", post("song", `"counter":"up"`))
		ann.write("POST", "/v1/like", post("song", `"counter":"up"`)) // the first may be answered before it is tracked
		require.Len(t, s.hot.Top(10, hot.Minute), 1, "tier %s", tier)
	}
}
