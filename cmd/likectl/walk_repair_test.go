package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

func init() { addSteps((*walk).repairFromTable) }

// repairFromTable repairs from a table that differs from the store by a stray like and some missing ones. The table still
// has the ids of erased users, and of merged users and items.
func (w *walk) repairFromTable() {
	w.importLines("likes", "user_id,item_id", w.name("stray")+","+w.items[0])

	lines := []string{"user_id,item_id,counter,liked_at"}
	add := func(e edge) {
		lines = append(lines, fmt.Sprintf("%s,%s,%s,%s", e.user, e.item, e.counter, time.Now().Format(time.RFC3339Nano)))
	}
	for e := range w.model.touched {
		if w.model.since(e) > 0 {
			add(e)
		}
	}
	var missing []edge
	for _, item := range slices.Concat(w.items, w.formerItems) {
		missing = append(missing, edge{w.name("missing"), item, "likes"})
	}
	for _, user := range w.formerUsers {
		missing = append(missing, edge{user, w.name("/missing"), "likes"})
	}
	for _, e := range missing {
		add(e)
		e.user = w.model.heirOf(e.user)
		w.model.write(e, true)
	}

	w.writeFile("table.csv", strings.Join(lines, "\n"))
	require.NoError(w.t, os.Chtimes(filepath.Join(w.dir, "table.csv"), time.Time{}, time.Now().Add(-time.Minute))) // nothing is in flight
	w.run("import", "table.csv", "--item-type", "post", "--repair")
}
