package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
)

// consumer keeps a copy of the edges from the change feed, as docs/changes.md says.
type consumer struct {
	// exported has the edges of an export, and changed those of the feed, by edge_id.
	exported map[edge]bool
	changed  map[string]edge
}

// reload starts over on a restored store, which must refuse the old cursor.
func (w *walk) reload() {
	w.start()
	_, err := w.begin("changes", "--cursor-file", "cursor")()
	require.ErrorContains(w.t, err, "to catch up")
	w.writeFile("cursor", "")
	w.consumer = consumer{maps.Clone(w.model.touched), map[string]edge{}}
	maps.DeleteFunc(w.exported, func(e edge, _ bool) bool { return w.model.since(e) == 0 })
}

func (w *walk) checkChanges() {
	maps.DeleteFunc(w.exported, func(e edge, _ bool) bool { return w.model.gone(e.user) })
	require.EventuallyWithT(w.t, func(t *assert.CollectT) {
		out, err := w.begin("changes", "--cursor-file", "cursor")()
		require.NoError(t, err)
		for line := range strings.Lines(out) {
			var c changes.Change
			require.NoError(t, json.Unmarshal([]byte(line), &c))
			e := edge{"", c.ItemID, c.Counter}
			if c.UserID != nil {
				e.user = *c.UserID
			}
			delete(w.exported, e)
			if delete(w.changed, c.EdgeID); c.Action == "like" {
				w.changed[c.EdgeID] = e
			}
		}
		got := []string{}
		for _, e := range slices.AppendSeq(slices.Collect(maps.Keys(w.exported)), maps.Values(w.changed)) {
			got = append(got, fmt.Sprint(e))
		}
		slices.Sort(got)
		require.Equal(t, w.model.edges(), got)
	}, time.Minute, 200*time.Millisecond)
}

func (w *walk) checkTop() {
	w.start()
	for _, region := range w.regions() {
		for name, counter := range walkCounters {
			for _, item := range w.items {
				n := w.model.count(counter, item)
				for _, window := range []string{"all", "24h"} {
					if want := fmt.Sprintf(`{"item_id":%q,"item_type":"post","count":%d}`, item, n); n > 0 {
						w.in(region, func() { w.until(want, "GET", "/v1/top?item_type=post&counter="+name+"&window="+window, "") })
					}
				}
			}
		}
	}
}
