package regionsync

import (
	"context"
	"maps"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// eraseMissed carries out the erasures that the home region has finished without this region, as
// one did that ran with a configuration of tier 4. A finished erasure keeps only the hash of its
// user, so the users are found by hashing those of all edges here.
func (w *Workers) eraseMissed(ctx context.Context) error {
	home, err := w.Home.Open(ctx)
	if err != nil || home.Databases[0].HashUser(1) != w.Own.Databases[0].HashUser(1) { // the follower reports a foreign database
		return err
	}
	missed := map[string]tables.Row{}
	err = tables.Walk(ctx, home.Databases[0].Tables(), tables.Erasures, func(rows []tables.Row) error {
		for _, r := range rows {
			if tables.IsFinished(r) {
				missed[r.Bytes] = tables.WithoutTotals(r)
			}
		}
		here, err := w.Own.Databases[0].Tables().Get(ctx, tables.Erasures, rows)
		for _, r := range here {
			delete(missed, r.Bytes)
		}
		return err
	})
	if err == nil {
		err = w.beginFound(ctx, missed)
	}
	if err != nil || len(missed) == 0 {
		return err
	}
	// The other users have no edges here. Their records refuse new ones, and a second scan finds
	// any that were written during the first.
	if err := w.writeEverywhere(ctx, tables.Batch{Table: tables.Erasures, Put: slices.Collect(maps.Values(missed))}); err != nil {
		return err
	}
	return w.beginFound(ctx, missed)
}

// beginFound begins the erasures of the missed users that have edges here, and removes them from missed.
func (w *Workers) beginFound(ctx context.Context, missed map[string]tables.Row) error {
	if len(missed) == 0 {
		return nil
	}
	if _, err := w.Own.Flush(ctx); err != nil {
		return err
	}
	return tables.WalkEdges(ctx, w.Own.Registers, nil, tables.Page, func(edges []store.SlotEdge, _ []byte) error {
		for _, e := range edges {
			hash := w.Own.Databases[0].HashUser(e.User)
			record, found := missed[string(hash[:])]
			if !found {
				continue
			}
			w.Log.Warn("erasing a user whose erasure had not reached this region", "user_hash", hash.String())
			if err := w.writeEverywhere(ctx, tables.Batch{Table: tables.Erasures, Delete: []tables.Row{record}}); err != nil {
				return err
			}
			// Also for a merge: the mirror has brought the other user's new edges.
			if err := w.Erasures.BeginErase(ctx, []likes.UserID{e.User}, 0); err != nil {
				return err
			}
			delete(missed, record.Bytes)
		}
		return nil
	})
}

// writeEverywhere writes to the first database last, since that one says whether the work is done.
func (w *Workers) writeEverywhere(ctx context.Context, b tables.Batch) error {
	for _, db := range slices.Backward(w.Own.Databases) {
		if err := db.Tables().Write(ctx, b); err != nil {
			return err
		}
	}
	return nil
}
