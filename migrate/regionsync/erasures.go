package regionsync

import (
	"context"
	"errors"
	"maps"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// lackingErasures returns the records of erasures that a region does not have.
func lackingErasures(ctx context.Context, s *tier5.Stores, records []tables.Row) ([]tables.Row, error) {
	has, err := tables.ByKey(ctx, s.Tables(), tables.Erasures, records)
	return slices.DeleteFunc(slices.Clone(records), func(r tables.Row) bool { return has[tables.Erasures.Key(r)] != nil }), err
}

// missedErasures returns the records of all erasures that one region has and another lacks.
func missedErasures(ctx context.Context, from, to *tier5.Stores) (missed []tables.Row, err error) {
	err = tables.Walk(ctx, from.Tables(), tables.Erasures, func(rows []tables.Row) error {
		rows, err := lackingErasures(ctx, to, rows)
		missed = append(missed, rows...)
		return err
	})
	return missed, err
}

// eraseMissed begins the erasures that region p has and this region lacks. An erasure can be missed if it ran
// with a tier 4 configuration, or under a former home region.
func (w *Workers) eraseMissed(ctx context.Context, p *tier5.Peer) error {
	there, err := p.Open(ctx)
	if err != nil || !there.SameService(w.Own) { // follower.start reports a database of another service
		return err
	}
	missed, err := missedErasures(ctx, there, w.Own)
	if p == w.Home { // follower.step already begins the home region's unfinished erasures
		missed = slices.DeleteFunc(missed, func(r tables.Row) bool { return !tables.IsFinished(r) })
	}
	if err != nil || len(missed) == 0 {
		return err
	}
	w.Log.Warn("erasing users whose erasure had not reached this region", "users", len(missed), "from", p.Name)
	return adopter{w.Own, w.Erasures.BeginErase}.adopt(ctx, missed)
}

// adopter starts erasures in one region that were requested in another. The region's servers then finish them.
type adopter struct {
	own   *tier5.Stores
	begin func(ctx context.Context, users []likes.UserID, into likes.UserID) error
}

// adopterOf returns an adopter that writes directly to a region's stores, without an open tier.
func adopterOf(s *tier5.Stores) adopter {
	return adopter{s, func(ctx context.Context, users []likes.UserID, into likes.UserID) error {
		if into != 0 {
			return s.All.AnnounceMerge(ctx, users[0], into)
		}
		return s.All.BeginErase(ctx, users, 0)
	}}
}

// adopt begins an erasure in this region for each of the given rows of [tables.Erasures]. The row of a finished erasure
// has only a hash of the user id. To find that user, adopt hashes the id of every user in this region.
func (a adopter) adopt(ctx context.Context, records []tables.Row) error {
	finished := map[string]tables.Row{}
	for _, r := range records {
		if tables.IsFinished(r) {
			finished[r.Bytes] = tables.WithoutTotals(r)
		}
	}
	if err := errors.Join(a.beginUnfinished(ctx, records), a.beginFound(ctx, finished)); err != nil || len(finished) == 0 {
		return err
	}
	// The remaining users have no rows in this region. Store their erasure records, which block new rows. Then
	// scan again for rows that were written during the first scan.
	if err := a.writeEverywhere(ctx, tables.Batch{Table: tables.Erasures, Put: slices.Collect(maps.Values(finished))}); err != nil {
		return err
	}
	return a.beginFound(ctx, finished)
}

func (a adopter) beginUnfinished(ctx context.Context, records []tables.Row) (err error) {
	var erased []likes.UserID
	for _, r := range records {
		user, into := likes.UserID(r.N[tables.Erasures.Index("user_id")]), likes.UserID(r.N[tables.Erasures.Index("into_id")])
		switch {
		case tables.IsFinished(r):
		case into == 0:
			erased = append(erased, user)
		default:
			err = errors.Join(err, a.begin(ctx, []likes.UserID{user}, into))
		}
	}
	for some := range slices.Chunk(erased, store.MaxErase) {
		err = errors.Join(err, a.begin(ctx, some, 0))
	}
	return err
}

// beginFound begins an erasure for each user in the map who has rows in this region. It removes those users from the map.
func (a adopter) beginFound(ctx context.Context, missed map[string]tables.Row) error {
	if len(missed) == 0 {
		return nil
	}
	return walkUsers(ctx, a.own, func(users []likes.UserID) error {
		for _, user := range users {
			record, found := missed[erasureKey(a.own, user).Bytes]
			if !found {
				continue
			}
			if err := a.writeEverywhere(ctx, tables.Batch{Table: tables.Erasures, Delete: []tables.Row{record}}); err != nil {
				return err
			}
			// If the user was merged into another user, erasing is enough. The mirror has already copied the edges that
			// the other user gained.
			if err := a.begin(ctx, []likes.UserID{user}, 0); err != nil {
				return err
			}
			delete(missed, record.Bytes)
		}
		return nil
	})
}

func erasureKey(s *tier5.Stores, user likes.UserID) tables.Row {
	hash := s.Databases[0].HashUser(user)
	return tables.Row{Bytes: string(hash[:])}
}

// walkUsers calls f with the users found in a region's edges, catalog and text ids. A user may appear more than once.
func walkUsers(ctx context.Context, s *tier5.Stores, f func([]likes.UserID) error) error {
	for _, column := range append(tables.Relations(), tables.Relation{Table: tables.TextIDs}) {
		err := tables.Walk(ctx, s.CatalogTables(), column.Table, func(rows []tables.Row) error {
			return f(tables.Map(rows, func(r tables.Row) likes.UserID { return likes.UserID(r.N[column.Index]) }))
		})
		if err != nil {
			return err
		}
	}
	if _, err := s.Flush(ctx); err != nil {
		return err
	}
	return scan(ctx, s, func(edges []store.SlotEdge) error {
		return f(tables.Map(edges, func(e store.SlotEdge) likes.UserID { return e.User }))
	})
}

// writeEverywhere writes b to every database of the region. Database 0 comes last, because its rows mark the work as done.
func (a adopter) writeEverywhere(ctx context.Context, b tables.Batch) error {
	for _, db := range slices.Backward(a.own.Databases) {
		if err := db.Tables().Write(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// withoutErased drops or anonymizes the rows of users whom region s has finished erasing. The home region keeps such rows
// until all regions have finished. If they were copied to s and the home region were then lost, nothing would delete
// them. It is for comparisons; a write needs [tables.Batch.SkipErased].
func withoutErased(ctx context.Context, s *tier5.Stores, t *tables.Table, rows []tables.Row) ([]tables.Row, error) {
	return tables.WithoutErased(ctx, s.Tables(), s.Databases[0].HashUser, t, rows)
}
