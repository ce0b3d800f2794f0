package main

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func init() { addSteps((*walk).importWithOlderFile, (*walk).restoreItem) }

// checkRecorded requires that every region's store has exactly the rules of walkConfig, and those of a canary.
func (w *walk) checkRecorded() {
	if w.external {
		return
	}
	w.eachDatabase("ro", func(db *sql.DB) {
		notes := fmt.Sprintf("%s", w.query(db, "SELECT text FROM likectl_notes WHERE name IN ('policy', 'profile', 'features', 'guards')"))
		for _, rule := range append([]string{
			`{"owner_likers":[139],"refuse_own":[1],"visibility_cache":20000000}`,
			`"changes":true,"top":true`,
			`"up":{"id":10,"kind":"set","group":"vote","weight":1}`, `"down":{"id":11,"kind":"set","group":"vote","weight":-1}`,
			`"likes":{"id":1,"kind":"set","weight":1,"score":"loved"}`, `"saves":{"id":4,"kind":"set","weight":3,"score":"loved"}`,
		}, w.canaryRules...) {
			require.Contains(w.t, notes, rule)
		}
	})
}

// checkOwn compares the reactions that each user is shown as their own with the model.
func (w *walk) checkOwn() {
	for _, user := range w.users {
		var want []string
		for e := range w.model.touched {
			if e.user == user && slices.Contains(w.items, e.item) && w.model.since(e) > 0 {
				want = append(want, "post:"+e.item+" "+e.counter)
			}
		}
		require.EventuallyWithT(w.t, func(t *assert.CollectT) {
			var body struct{ Mine map[string][]string }
			response := w.request(t, "GET", "/v1/reactions?item_type=post&user_id="+user+"&item_ids="+strings.Join(w.items, ","), "")
			require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(response, "200 OK")), &body), response)
			var got []string
			for item, counters := range body.Mine {
				for _, counter := range counters {
					got = append(got, item+" "+counter)
				}
			}
			require.ElementsMatch(t, want, got, user)
		}, time.Minute, 20*time.Millisecond)
	}
}

// bareTarget writes a migration's target file that has no rules, and returns its name.
func (w *walk) bareTarget(tier int) string {
	file := w.name("target") + ".yaml"
	w.writeFile(file, fmt.Sprint("tier: ", tier, walkBackends))
	return file
}

// importWithOlderFile imports two opposite votes with a file that has neither their group nor the policy.
func (w *walk) importWithOlderFile() {
	if w.external {
		return
	}
	older := strings.NewReplacer(walkPolicy, "", ", group: vote, weight: 1", "", ", group: vote, weight: -1", "")
	vote := edge{w.name("voter"), w.pick(w.items...), "down"}
	row := func(counter string, ago time.Duration) string {
		return strings.Join([]string{vote.user, vote.item, counter, time.Now().Add(-ago).Format(time.RFC3339)}, ",")
	}
	w.withFile(older.Replace, func() {
		w.importLines("likes", "user_id,item_id,counter,liked_at", row("up", time.Hour), row("down", time.Minute))
	})
	w.model.write(vote, true)
}

// restoreItem restores a merged item and deletes it again. Its unlikes must no longer reach the other item.
func (w *walk) restoreItem() {
	user, from, into := w.name("fan"), w.name("/restored"), w.pick(w.items...)
	w.react("POST", edge{user, from, "likes"})
	w.must(w.beginItemMerge(from, into)())
	w.model.mergeItems(from, into)
	item := fmt.Sprintf(`{"item_type":"post","item_id":%q`, from)
	w.until("200 OK", "PUT", "/v1/items", item+`,"state":"live"}`)
	delete(w.model.merged, from)
	w.react("POST", edge{user, from, "likes"})
	w.checkExport()
	w.until("200 OK", "DELETE", "/v1/items", item+"}")
	w.react("DELETE", edge{user, from, "likes"})
}
