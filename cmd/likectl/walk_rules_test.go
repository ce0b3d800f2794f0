package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

func init() {
	addSteps((*walk).reloadCatalog, (*walk).importTotals, (*walk).mergePostdated, (*walk).mergeWithDataAlone, (*walk).changeSettings)
}

// importLines imports a new file, and returns the command's arguments.
func (w *walk) importLines(kind string, lines ...string) []string {
	file := w.name(kind) + ".csv"
	w.writeFile(file, strings.Join(lines, "\n"))
	args := []string{"import", file, "--kind", kind, "--item-type", "post"}
	w.run(args...)
	return args
}

func (w *walk) react(method string, e edge) {
	w.start()
	w.until(`{"status":"`, method, "/v1/like", fmt.Sprintf(`{"item_type":"post","item_id":%q,"user_id":%q,"counter":%q}`, e.item, e.user, e.counter))
	w.model.write(e, method == "POST")
}

// reloadCatalog loads the same items before and after merges, none of which it may undo.
func (w *walk) reloadCatalog() {
	owner, heir := w.retireUser()
	owned, blocked := w.name("/owned"), w.name("blocked")
	lines := []string{"item_id,owner_id,state", owned + "," + owner + ",live"}
	for _, item := range slices.Concat(w.items, w.formerItems) {
		if w.model.merged[item] != "" || slices.Contains(w.items, item) {
			lines = append(lines, item+",,live")
		}
	}
	again := w.importLines("items", lines...)
	w.importLines("blocks", "blocker_id,blocked_id", owner+","+blocked)
	w.run("merge-users", "--from", owner, "--into", heir)
	w.model.mergeUsers(owner, heir)
	w.mergeItems()
	w.run(again...)
	w.start()
	w.until("404 Not Found", "GET", countOf(owned)+"&user_id="+blocked, "")
}

// importTotals raises a starting total after its item was merged. The total counts once, for the target.
func (w *walk) importTotals() {
	if w.tier == 5 { // totals reach the other regions only through a repair
		return
	}
	from, into := w.retireItem()
	w.importTotal(from, "views", 2)
	w.must(w.beginItemMerge(from, into)())
	w.importTotal(from, "views", 5)
	for range 5 {
		w.model.view(from)
	}
	w.model.mergeItems(from, into)
}

func (w *walk) importTotal(item, counter string, n int) {
	w.importLines("likes", "item_id,counter,count", fmt.Sprintf("%s,%s,%d", item, counter, n))
}

// mergePostdated checks that rows dated in the future lose to the user's requests, through a merge and a second import.
func (w *walk) mergePostdated() {
	user := w.name("early")
	from, into := w.retireItem()
	row := user + "," + from + ",2090-01-01T00:00:00Z,"
	again := w.importLines("likes", "user_id,item_id,liked_at,counter", row+"likes", row+"up")
	w.react("POST", edge{user, into, "down"})
	w.must(w.beginItemMerge(from, into)())
	w.model.mergeItems(from, into)
	w.react("DELETE", edge{user, into, "likes"})
	w.checkExport()
	w.run(again...)
}

// mergeWithDataAlone merges two opposite votes without the configuration file, which names their group.
func (w *walk) mergeWithDataAlone() {
	if w.external {
		return
	}
	// A server that has yet to learn of a withdrawal takes the vote as a repeat, and keeps its time. That can be another
	// region, or one whose embedded Redis was killed before the log was applied.
	if w.tier >= 3 {
		w.checkCounts()
	}
	from, into := w.retireUser()
	for _, vote := range []edge{{from, w.items[0], "up"}, {into, w.items[0], "down"}} {
		if w.model.since(vote) == 0 {
			w.react("POST", vote)
		}
	}
	w.stop(os.Interrupt)
	likectl := w.program("LIKECTL_IDS_USERS=text", "LIKECTL_IDS_ITEMS=text", "LIKECTL_REDIS_TIMEOUT=5s", "LIKECTL_KAFKA_TIMEOUT=30s")
	likectl.Expect(w.t, 0, "merge-users", "--from", from, "--into", into, "--data", w.data)
	w.model.mergeUsers(from, into)
}

// changeSettings adds an imported tally to the likes, and takes it out again.
func (w *walk) changeSettings() {
	usual, err := os.ReadFile(filepath.Join(w.dir, "walk.yaml"))
	require.NoError(w.t, err)
	configure := func(counter string) {
		w.stop(os.Interrupt)
		w.writeFile("walk.yaml", strings.Replace(string(usual), "counters:\n", "counters:\n"+counter, 1))
	}
	item, name, id := w.pick(w.items...), fmt.Sprint("old", w.model.tallies), 40+w.model.tallies
	w.model.tallies++
	ranked := func(counter string, n int64) {
		w.start()
		w.until(fmt.Sprintf(`{"item_id":%q,"item_type":"post","count":%d}`, item, n), "GET", "/v1/top?item_type=post&window=all&counter="+counter, "")
	}
	configure(fmt.Sprintf("  %s: {id: %d, kind: tally}\n", name, id))
	w.importTotal(item, name, 500)
	ranked(name, 500)
	configure(fmt.Sprintf("  %s: {id: %d, kind: tally, adds_to: likes}\n", name, id))
	ranked("likes", 500+w.model.count(likes.Likes, item))
	w.model.totals = map[edge]int64{{"", item, "likes"}: 500}
	w.checkChanges()
	w.model.totals = nil
	configure("")
	w.start()
}
