package server

import (
	"fmt"
	"testing"

	"likectl/pkg/changes/toplists"
)

func TestUnregisteredItemsDoNotCrowdOutTheOthers(t *testing.T) {
	t.Parallel()
	w := writers{caller{t, serveText(t, "1", map[string]any{"items.registered": true, "top.enabled": true})[0], "backend"}}
	rows := []string{"ann,known,likes,2024-01-01"}
	for i := range toplists.Depth {
		rows = append(rows, fmt.Sprintf("ann,%d,likes,2024-01-01", i), fmt.Sprintf("bob,%d,likes,2024-01-01", i))
	}
	w.load(rows...)
	w.write("PUT", "/v1/items", post("known"))
	w.until(`[{"item_id":"known"`, "GET", "/v1/top?item_type=post", "")
	w.write("PUT", "/v1/items", post("7"))
	w.until(`[{"item_id":"7"`, "GET", "/v1/top?item_type=post", "")
}
