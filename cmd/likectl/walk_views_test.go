package main

import (
	"database/sql"
	"fmt"

	"github.com/stretchr/testify/require"
)

// checkViews compares the SQL views with the model. Above tier 2 they must fail, or not exist.
func (w *walk) checkViews() {
	if w.external {
		return
	}
	w.eachDatabase("ro", func(db *sql.DB) {
		if w.tier > 2 {
			require.Regexp(w.t, "only at tiers 1 and 2|no such table", db.QueryRow("SELECT count(*) FROM likectl_likes").Scan(new(int)))
			return
		}
		var edges []string
		for _, row := range w.query(db, "SELECT user_id, item_id, counter FROM likectl_likes") {
			edges = append(edges, fmt.Sprintf("{%s %s %s}", row...))
		}
		require.ElementsMatch(w.t, w.model.edges(), edges)
		var locked []string
		for _, row := range w.query(db, "SELECT item_id FROM likectl_items WHERE locked") {
			locked = append(locked, fmt.Sprintf("%s", row...))
		}
		require.ElementsMatch(w.t, w.locked, locked)
		for _, item := range w.items {
			var counts []any
			for _, counter := range []string{"likes", "views", "saves", "up", "down", "vote", "loved"} {
				var n int64
				require.NoError(w.t, db.QueryRow("SELECT coalesce(sum(count), 0) FROM likectl_counts WHERE item_id = ? AND counter = ?", item, counter).Scan(&n))
				counts = append(counts, n)
			}
			require.Equal(w.t, w.model.counts(item), fmt.Sprintf(countsFormat, counts...))
		}
	})
}
