package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
)

func init() { addSteps((*walk).repairFromTable, (*walk).repairAmidChanges) }

// table returns the model's edges as the rows of a table without times.
func (w *walk) table() []string {
	lines := []string{"user_id,item_id,counter,liked_at"}
	for e := range w.model.touched {
		if w.model.since(e) > 0 {
			lines = append(lines, fmt.Sprintf("%s,%s,%s,", e.user, e.item, e.counter))
		}
	}
	return lines
}

func (w *walk) beginRepair(lines []string, flags ...string) func() (string, error) {
	w.writeFile("table.csv", strings.Join(lines, "\n"))
	require.NoError(w.t, os.Chtimes(filepath.Join(w.dir, "table.csv"), time.Time{}, time.Now().Add(-time.Minute))) // nothing is in flight
	return w.begin(append([]string{"import", "table.csv", "--item-type", "post", "--repair"}, flags...)...)
}

// repairFromTable repairs from a table that differs from the store by a stray like and some missing ones. The table still
// has the ids of erased users, and of merged users and items.
func (w *walk) repairFromTable() {
	w.importLines("likes", "user_id,item_id", w.name("stray")+","+w.items[0])

	lines := w.table()
	var missing []edge
	for _, item := range slices.Concat(w.items, w.formerItems) {
		missing = append(missing, edge{w.name("missing"), item, "likes"})
	}
	for _, user := range w.formerUsers {
		missing = append(missing, edge{user, w.name("/missing"), "likes"})
	}
	for _, e := range missing {
		lines = append(lines, fmt.Sprintf("%s,%s,%s,%s", e.user, e.item, e.counter, time.Now().Format(time.RFC3339Nano)))
		e.user = w.model.heirOf(e.user)
		w.model.write(e, true)
	}

	w.must(w.beginRepair(lines)())
}

// repairAmidChanges repairs while a user and an item are merged, a deleted item comes back, and users click. The table
// lacks the deleted item, and a like that was slow to be answered. Only a stray like may go, and one time may change.
func (w *walk) repairAmidChanges() {
	w.start()
	twin, heir := w.name("twin"), w.name("heir")
	copied, original, deleted, kept := w.name("/copy"), w.name("/original"), w.name("/deleted"), w.name("/kept")
	misdated := edge{w.name("misdated"), kept, "likes"}
	rows := []string{"user_id,item_id,liked_at", w.name("stray") + "," + kept + ",", misdated.user + "," + kept + ",2025-06-01"}
	for _, e := range []edge{{twin, kept, "likes"}, {w.name("fan"), copied, "likes"}, {w.name("fan"), original, "likes"}, {heir, deleted, "likes"}} {
		rows = append(rows, e.user+","+e.item+",")
		w.model.write(e, true)
	}
	w.importLines("likes", rows...)

	item := fmt.Sprintf(`{"item_type":"post","item_id":%q`, deleted)
	w.until("200 OK", "DELETE", "/v1/items", item+"}")
	lines := slices.DeleteFunc(w.table(), func(line string) bool { return strings.Contains(line, ","+deleted+",") })
	lines = append(lines, misdated.user+","+kept+",likes,2024-06-01")
	w.model.write(misdated, true)

	exportBegins := time.Now().Add(3 * time.Second)
	w.react("POST", edge{w.name("slow"), kept, "likes"})
	require.NoError(w.t, retry.Sleep(w.t.Context(), time.Until(exportBegins)))

	commands := []func() (string, error){
		w.beginRepair(lines, "--as-of", exportBegins.Format(time.RFC3339Nano), "--max-unlikes", "1000"),
		w.begin("merge-users", "--from", twin, "--into", heir),
		w.beginItemMerge(copied, original),
	}
	w.until("200 OK", "PUT", "/v1/items", item+`,"state":"live"}`)
	w.traffic(w.randomEdge)
	require.Contains(w.t, w.must(commands[0]()), "added 0 likes, removed 1 and corrected 1 wrong time")
	w.must(commands[1]())
	w.must(commands[2]())

	w.model.mergeUsers(twin, heir)
	w.model.mergeItems(copied, original)
	require.Contains(w.t, w.run("export", "--user", misdated.user), "2024-06-01T00:00:00Z")
}
