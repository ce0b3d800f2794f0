package app

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Transfer returns the tier's starting totals and table of contents, for import and export.
func (t *Tier) Transfer() store.Transfer { return transfer{t} }

type transfer struct{ t *Tier }

// database returns the SQL databases, which at every tier have catalog and tallies.
func (x transfer) database() (store.Transfer, error) {
	db, ok := x.t.stores.All.(store.Transfer)
	if !ok {
		return nil, fmt.Errorf("%s: %w", x.t.Backend, errors.ErrUnsupported)
	}
	return db, nil
}

func (x transfer) Contents(ctx context.Context) (store.Contents, error) {
	db, err := x.database()
	if err != nil {
		return store.Contents{}, err
	}
	return db.Contents(ctx)
}

// SetStartingTotals also forwards the totals of merged items to their merge targets, within this region.
func (x transfer) SetStartingTotals(ctx context.Context, totals []store.StartingTotal) ([]bool, error) {
	changed, err := x.setTotals(ctx, totals)
	if err != nil {
		return changed, err
	}
	merges := x.t.itemMerges()
	merges.SetTotal = func(ctx context.Context, total store.StartingTotal) error {
		_, err := x.setTotals(ctx, []store.StartingTotal{total})
		return err
	}
	return changed, merges.ForwardTotals(ctx, totals)
}

// setTotals bypasses the write path and then corrects the cache, as a repair does.
func (x transfer) setTotals(ctx context.Context, totals []store.StartingTotal) ([]bool, error) {
	db, err := x.database()
	if err != nil {
		return nil, err
	}
	changed, err := db.SetStartingTotals(ctx, totals)
	if err != nil || x.t.Cache == nil {
		return changed, err
	}
	keys := make([]store.Key, len(totals))
	for i, t := range totals {
		keys[i] = t.Key
	}
	for part := range slices.Chunk(keys, likes.MaxRead) {
		cached, err := x.t.Cache.Compare(ctx, part, false)
		if err == nil && cached.Skipped > 0 {
			err = errors.New("the cache is down")
		}
		if err != nil {
			return nil, likes.Errorf(likes.ErrUncertain, "the totals are stored, but the cache may still have the old counts: %w", err)
		}
	}
	return changed, nil
}
