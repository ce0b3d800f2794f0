package multidb

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var _ store.Transfer = (*Store)(nil)

// Contents implements [store.Transfer] over all databases.
func (s *Store) Contents(ctx context.Context) (all store.Contents, err error) {
	each := make([]store.Contents, len(s.dbs))
	err = s.forEachDB(func(c int, db Member) (err error) {
		each[c], err = db.Contents(ctx)
		return err
	})
	for _, c := range each {
		all = all.Or(c)
	}
	return all, err
}

// SetStartingTotals implements [store.Transfer] in each item's database.
func (s *Store) SetStartingTotals(ctx context.Context, totals []store.StartingTotal) ([]bool, error) {
	if err := store.CheckStartingTotals(totals); err != nil {
		return nil, err
	}
	s = s.pinned()
	item := func(i int) likes.Item { return totals[i].Item }
	parts, changed := s.divide(len(totals), item), make([]bool, len(totals))
	if err := s.checkNotMoving(parts, len(totals), item); err != nil {
		return nil, err
	}
	errs := runConcurrently(len(parts), func(i int) error {
		some, err := s.dbs[parts[i].database].SetStartingTotals(ctx, pick(parts[i], totals))
		if err == nil {
			put(parts[i], some, changed)
		}
		return err
	})
	return changed, s.writeError("set starting totals", parts, errs)
}
