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

// consumer keeps a copy of the edges from the change feed, as docs/queries.md says.
type consumer struct {
	// exported has the edges of an export, and changed those of the feed, by edge_id.
	exported map[edge]bool
	changed  map[string]edge
	// seen has the ids of all changes so far, to drop duplicates.
	seen map[string]bool
	// counts is a count column, by item and counter.
	counts map[edge]int64
}

// reload starts over on a restored store, which must refuse the old cursor.
func (w *walk) reload() {
	w.start()
	_, err := w.begin("changes", "--cursor-file", "cursor")()
	require.ErrorContains(w.t, err, "to catch up")
	w.writeFile("cursor", "")
	w.consumer = consumer{maps.Clone(w.model.touched), map[string]edge{}, w.seen, map[edge]int64{}}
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
			if c.ItemID == "" {
				w.t.Errorf("a change without an item: %s", line)
			}
			if w.seen[c.ID] {
				continue
			}
			w.seen[c.ID] = true
			e := edge{"", c.ItemID, c.Counter}
			if delete(w.counts, e); c.Count != nil {
				w.counts[e] = *c.Count
			}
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
		for e, n := range w.counts {
			require.Equal(t, w.model.count(walkCounters[e.counter], e.item)+w.model.totals[e], n, "the last count of %v", e)
		}
	}, time.Minute, 200*time.Millisecond)
}

// checkTop compares the lists of all regions with the model. They must lack merged and private items.
func (w *walk) checkTop() {
	w.start()
	w.checkForum(w.pick("24h", "30d", "all"))
	for name, counter := range walkCounters {
		lists := map[string]map[string]int64{"all": {}, "24h": {}}
		for _, item := range w.items {
			lists["all"][item] = w.model.count(counter, item)
		}
		for e := range w.model.touched {
			if e.counter == name && w.model.since(e) > 0 && slices.Contains(w.items, e.item) {
				lists["24h"][e.item]++
			}
		}
		for _, region := range w.regions() {
			for window, want := range lists {
				w.in(region, func() { w.checkList("/v1/top?item_type=post&limit=100&counter="+name+"&window="+window, want) })
			}
		}
	}
}

func (w *walk) checkList(path string, want map[string]int64) {
	require.EventuallyWithT(w.t, func(t *assert.CollectT) {
		list := w.request(t, "GET", path, "")
		require.Contains(t, list, "200 OK")
		for _, item := range slices.Concat(w.items, w.formerItems) {
			if entry := fmt.Sprintf(`{"item_id":%q,"item_type":"post","count":`, item); want[item] > 0 {
				require.Contains(t, list, fmt.Sprint(entry, want[item], "}"), path)
			} else {
				require.NotContains(t, list, entry, path)
			}
		}
	}, time.Minute, 50*time.Millisecond)
}
