package clusters

import (
	"context"
	"errors"
	"fmt"

	"likectl/pkg/store"
)

var _ store.Transfer = (*Store)(nil)

// transferOf returns a database as a [store.Transfer], which [DB] does not require.
func transferOf(db DB) (store.Transfer, error) {
	t, ok := db.(store.Transfer)
	if !ok {
		return nil, fmt.Errorf("%v: %w", db, errors.ErrUnsupported)
	}
	return t, nil
}

// Contents implements [store.Transfer] over all databases.
func (s *Store) Contents(ctx context.Context) (all store.Contents, err error) {
	each := make([]store.Contents, len(s.dbs))
	err = s.forEachDB(func(c int, db DB) error {
		t, err := transferOf(db)
		if err == nil {
			each[c], err = t.Contents(ctx)
		}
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
	changed := make([]bool, len(totals))
	err := s.forEachDB(func(c int, db DB) error {
		var own []store.StartingTotal
		var at []int
		for i, t := range totals {
			if s.owns(c, t.Item) {
				own, at = append(own, t), append(at, i)
			}
		}
		t, err := transferOf(db)
		if err != nil || len(own) == 0 {
			return err
		}
		part, err := t.SetStartingTotals(ctx, own)
		for j := range part {
			changed[at[j]] = part[j]
		}
		return err
	})
	return changed, err
}
