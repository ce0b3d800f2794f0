package tables

import (
	"context"
	"maps"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// WithoutErased drops or anonymizes the rows of users whom db has finished erasing.
func WithoutErased(ctx context.Context, db Reader, hash func(likes.UserID) store.UserHash, t *Table, rows []Row) (kept []Row, err error) {
	key := func(user int64) Row {
		h := hash(likes.UserID(user))
		return Row{Bytes: string(h[:])}
	}

	// Find the columns that hold user ids, and the users in them.
	var columns []int
	users := map[Row]bool{}
	for i, c := range t.Columns {
		if c.IsUser() || (t == TextIDs && i == 0) {
			columns = append(columns, i)
			for _, r := range rows {
				users[key(r.N[i])] = true
			}
		}
	}
	if len(users) == 0 {
		return rows, nil
	}

	erased, err := ByKey(ctx, db, Erasures, slices.Collect(maps.Keys(users)))
	for _, r := range rows {
		keep := true
		for _, i := range columns {
			switch e := erased[key(r.N[i])]; {
			case e == nil || !IsFinished(*e):
			case t == TextIDs:
				if r.N[i] < ids.FirstItem {
					r.Bytes = ""
				}
			case i < t.Keys:
				keep = false
			case !IsMerge(*e): // after a user merge, the home region sends the item's new owner
				r.N[i] = 0
			}
		}
		if keep {
			kept = append(kept, r)
		}
	}
	return kept, err
}
